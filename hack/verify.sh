#!/usr/bin/env bash

# Copyright The Kubernetes Authors.
#
# Licensed under the Apache License, Version 2.0 (the "License");
# you may not use this file except in compliance with the License.
# You may obtain a copy of the License at
#
#     http://www.apache.org/licenses/LICENSE-2.0
#
# Unless required by applicable law or agreed to in writing, software
# distributed under the License is distributed on an "AS IS" BASIS,
# WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
# See the License for the specific language governing permissions and
# limitations under the License.

# Runs checks, even if one fails, and prints their durations and results.
#
# Usage: hack/verify.sh [all | check...]
#
# The default is the checks in QUICK. 'all' adds those in SLOW. The check upstream-<name> runs
# upstream's hack/verify-<name>.sh in the composed tree.
#
# Environment:
#   FIX   true makes lint, lint-changes, codegen and link-copy update files; run 'make save' next

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "${REPO_ROOT}"
export GOGC=${COMPILER_GOGC}

QUICK=(overlay tools client link-copy ownership preflight shellcheck workflows boilerplate links headings prose
  platforms upstream-{pkg-names,test-featuregates,non-mutating-validation,prerelease-lifecycle-tags,fieldname-docs}
  releases lint-python lint-selection lint-changes)
SLOW=(upstream-{import-aliases,import-boss,testing-import,test-code}
  lint client-platforms codegen alerts fork repository vulnerabilities)

# files prints the repository's files that match the patterns, separated by NUL.
files() {
  local file git=(git)
  if ! repo::is_clone; then
    # Borrow the tree's repository. With an empty index, every file is untracked.
    git=(env GIT_INDEX_FILE="${REPO_ROOT}/_output/no-index" git --git-dir="${TREE}/.git" --work-tree=.)
  fi
  "${git[@]}" ls-files -z --cached --others --exclude-standard -- "$@" |
    while IFS= read -r -d '' file; do
      if [[ -f ${file} ]]; then printf '%s\0' "${file}"; fi
    done
}

# fails_with exits unless the command $2... fails, and prints the text $1.
fails_with() {
  local output
  if output=$("${@:2}" 2>&1) || [[ ${output} != *"$1"* ]]; then
    log::die "expected '${*:2}' to fail with '$1', but it printed:"$'\n'"${output}"
  fi
}

# use_host_go stops upstream's scripts from downloading Go and from using a separate build cache.
use_host_go() {
  GOCACHE=$(go env GOCACHE) GOMODCACHE=$(go env GOMODCACHE) GOTOOLCHAIN=$(go env GOVERSION)
  export GOCACHE GOMODCACHE GOTOOLCHAIN FORCE_HOST_GO=1
}

run_upstream() {
  use_host_go
  cd "${TREE}"
  "hack/verify-$1.sh"
}

# verify::overlay checks the patches, their headers, and that composing and saving round-trip.
verify::overlay() {
  go run ./hack/tree verify
  go run ./hack/tree compose
}

verify::tools() {
  go vet ./...
  go test ./...
}

verify::client() {
  local module
  for module in client integrations; do
    if gofmt -l "${module}" | grep .; then
      log::die "these files are not formatted; run: gofmt -w ${module}"
    fi
    go -C "${module}" mod tidy -diff
    go -C "${module}" vet ./...
  done
}

# verify::link-copy compares the client's copy of the relay's link with its source. The tree and the
# client module cannot import each other.
verify::link-copy() {
  local source=cmd/kubelet-hold/internal/link copy=client/internal/link want=${REPO_ROOT}/_output/link-copy file
  rm -rf "${want}" && mkdir -p "${want}"
  for file in "${source}"/*.go; do
    if [[ ${file} != *_test.go ]]; then
      sed "0,\\,^\*/$,s,,&\n\n// Code generated from ${source} by 'make update'. DO NOT EDIT.," \
        "${file}" >"${want}/${file##*/}"
    fi
  done
  if [[ ${FIX:-} == true ]]; then
    rm -rf "${copy}" && cp -r "${want}" "${copy}"
  fi
  diff --recursive --unified "${copy}" "${want}" ||
    log::die "${copy} differs from ${source}; edit only the latter, and run: make update WHAT=link-copy"
}

verify::preflight() { hack/lib/preflight_test.sh; }

verify::releases() { hack/verify/releases_test.sh; }

verify::ownership() {
  hack/lib/cluster/host_test.sh ownership
  hack/lib/cluster/host_test.sh release
}

verify::shellcheck() {
  local long_lines
  long_lines=$(files .ci/run '*.sh' |
    xargs -0 awk 'length > 120 { print FILENAME ":" FNR ": " length " columns" }')
  files .ci/run '*.sh' | xargs -0 shellcheck
  if [[ -n ${long_lines} ]]; then
    log::die "these lines are longer than 120 columns; wrap them:"$'\n'"${long_lines}"
  fi
}

verify::workflows() {
  hack/build.sh actionlint
  "${GO_OUT}/actionlint" .github/workflows/*
  diff <(hack/test.sh --list) \
    <(sed -n "s/.*TEST_GROUPS='\(.*\)'/\1/p" .github/workflows/ci.yaml | xargs --max-args=1 | sort) ||
    log::die "give each group of hack/test.sh to one job of .github/workflows/ci.yaml"
}

# verify::boilerplate prints the files whose license header upstream's boilerplate.py rejects.
verify::boilerplate() {
  local wrong
  wrong=$(files '*.go' '*.sh' Makefile '*Dockerfile' |
    xargs -0 python3 "${TREE}/hack/boilerplate/boilerplate.py" \
      --rootdir="${REPO_ROOT}" --boilerplate-dir="${TREE}/hack/boilerplate")
  if [[ -n ${wrong} ]]; then
    log::die "these files have a missing or incorrect license header:"$'\n'"${wrong}"
  fi
}

verify::links() {
  files '*.md' | xargs -0 go run ./hack/verify/links "${REPO_ROOT}"
}

# verify::fork checks the links of this project's pages in an exported fork.
verify::fork() {
  local fork=${REPO_ROOT}/_output/fork
  rm -rf "${fork}"
  go run ./hack/tree fork "${fork}"
  git -C "${fork}" diff --name-only -z upstream -- '*.md' | xargs -0 go run ./hack/verify/links "${fork}"
  rm -rf "${fork}"
}

# verify::headings checks the headings by which the life cycle suite finds its commands. The other
# suites that run pages depend on no exact heading.
verify::headings() {
  local OUT=${REPO_ROOT}/_output/headings
  source "${REPO_ROOT}/hack/testing/lifecycle/pages.sh"
  rm -rf "${OUT}"
  page::extract
  page::verify_references hack/testing/lifecycle/run.sh
}

# verify::prose checks vocabulary and line length. It skips generated files, which have upstream's
# text.
verify::prose() {
  hack/build.sh vale
  files '*.md' '*.go' '*.sh' '*.yaml' '*.json' '*.patch' '*Dockerfile' 'hack/*.txt' Makefile |
    xargs -0 grep --null --files-without-match -e '^Generated-by:' -e '^// Code generated ' |
    xargs -0 "${GO_OUT}/vale" --no-global --config=hack/tools/vale/.vale.ini --output=line
}

# verify::platforms type-checks the packages that upstream also builds for Windows and macOS.
verify::platforms() {
  go run -C "${TREE}" ./test/typecheck --platform=windows/amd64,darwin/arm64 \
    ./cmd/kubelet ./cmd/kubectl ./pkg/kubelet/kuberuntime ./test/e2e
}

# verify::client-platforms builds client and integrations for Windows and macOS, which takes
# minutes with a cold cache. Upstream's faster typecheck does not work here, because it ignores
# errors in a package whose import path has no dot.
verify::client-platforms() {
  local module
  for module in client integrations; do
    GOOS=windows GOARCH=amd64 go -C "${module}" build ./...
    GOOS=darwin GOARCH=arm64 go -C "${module}" build ./...
  done
}

verify::lint() { hack/verify/lint-go.sh client integrations root tree; }

# verify::lint-changes is the part of verify::lint that fits into the time limit of 'make test'.
verify::lint-changes() { hack/verify/lint-go.sh client integrations root tree-changes; }

verify::lint-selection() { hack/verify/lint-go_test.sh; }

# verify::lint-python runs ruff on the Ray plugin, the Python recipe and their tests, and mypy on
# the first two.
verify::lint-python() {
  source "${REPO_ROOT}/hack/lib/ray.sh"
  ray::venv
  cd "${INTEGRATION}"
  "${OUT}/venv/bin/ruff" check --no-cache
  "${OUT}/venv/bin/ruff" format --no-cache --check
  "${OUT}/venv/bin/mypy" --cache-dir="${OUT}/mypy"

  cd "${REPO_ROOT}"
  local recipe=docs/tasks/run_command.py test=hack/testing/docs/run_command_test.py
  local flags=(--no-cache --config="${INTEGRATION}/pyproject.toml" --target-version=py314)
  "${OUT}/venv/bin/ruff" check "${flags[@]}" "${recipe}" "${test}"
  "${OUT}/venv/bin/ruff" format --check "${flags[@]}" "${recipe}" "${test}"
  python::venv "${OUT}/kubernetes"
  "${OUT}/kubernetes/bin/pip" install --quiet --no-compile "$(grep -o 'kubernetes==[0-9.]*' hack/testing/docs/run.sh)"
  "${OUT}/venv/bin/mypy" --strict --untyped-calls-exclude=kubernetes --cache-dir="${OUT}/mypy-recipe" \
    --python-executable="${OUT}/kubernetes/bin/python" "${recipe}"
}

# verify::codegen runs upstream's generators on a copy of the tree. The protobuf generator runs only
# for core/v1, and with Debian's protoc. That is enough, because protoc only parses the messages.
verify::codegen() {
  local COPY=${REPO_ROOT}/_output/codegen
  if [[ -n $(git -C "${TREE}" status --porcelain) ]]; then
    log::die "the composed tree has unsaved edits; run: make save"
  fi
  hack/build.sh etcd

  rm -rf "${COPY}"
  git clone --quiet "${TREE}" "${COPY}"
  cd "${COPY}"

  # Upstream's scripts would download protoc and etcd, and build with other flags.
  sed -i '/kube::protoc::install/d' hack/update-codegen.sh
  sed -i '/^make -C/d; /kube::etcd::install/d' hack/update-openapi-spec.sh
  sed -i '/kube::protoc::check_protoc/d' hack/_update-generated-protobuf-dockerized.sh
  git update-index --assume-unchanged hack/update-codegen.sh hack/update-openapi-spec.sh \
    hack/_update-generated-protobuf-dockerized.sh
  use_host_go

  logged "${COPY}.log" hack/update-codegen.sh deepcopy conversions validation swagger openapi applyconfigs client
  logged "${COPY}.log" hack/_update-generated-protobuf-dockerized.sh k8s.io/api/core/v1
  logged "${COPY}.log" hack/update-featuregates.sh
  # The OpenAPI spec comes from a running API server, which must contain the code generated above.
  local bin=${COPY}/_output/apiserver
  TREE=${COPY} GO_OUT=${bin} "${REPO_ROOT}/hack/build.sh" kube-apiserver
  ETCD_PORT=23790 PATH=${bin}:${GO_OUT}:${PATH} logged "${COPY}.log" hack/update-openapi-spec.sh

  if [[ ${FIX:-} == true ]]; then
    git add --all
    git diff --cached --binary | git -C "${TREE}" apply --allow-empty --stat --apply
  elif [[ -n $(git status --porcelain) ]]; then
    git --no-pager diff | head -n 100
    git status --short
    log::die "generated files are out of date; run: make update"
  fi
  rm -rf "${COPY}" "${COPY}.log"
}

# verify::alerts tests the alerting rules, and validates the dashboard's queries.
verify::alerts() {
  "${REPO_ROOT}/hack/build.sh" promtool
  cd "${REPO_ROOT}/docs/operations/monitoring"
  "${GO_OUT}/promtool" check rules --lint-fatal alerts.yaml
  "${GO_OUT}/promtool" test rules alerts_test.yaml
  # promtool cannot check dashboards, so convert each query into a recording rule.
  jq --from-file "${REPO_ROOT}/hack/verify/dashboard-rules.jq" dashboard.json |
    "${GO_OUT}/promtool" check rules --lint-fatal
}

# verify::repository runs hack/set-repository.sh in a copy, tags a release there, and installs the
# plugin from the result.
verify::repository() {
  local copy=${REPO_ROOT}/_output/repository address=github.com/example/project cache install version
  cache=$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)
  export GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com
  unset KUBE_GIT_VERSION
  rm -rf "${copy}" && mkdir -p "${copy}/source"
  files | xargs -0 cp --parents --target-directory="${copy}/source"
  cd "${copy}/source"
  git init --quiet && git add --all
  hack/set-repository.sh "${address}" security@example.com alice bob
  echo +dynamic.12 >build/version-suffix
  git commit --quiet --all --message=release
  grep --quiet alice OWNERS
  grep --quiet security@example.com SECURITY.md
  go vet ./hack/tree

  fails_with 'lacks these tags' hack/tag-release.sh --check
  hack/tag-release.sh
  hack/tag-release.sh --check
  # A later commit must neither be installed nor reuse the number, even on another Kubernetes.
  git rm --quiet -r client/cmd
  git commit --quiet --message=later
  KUBE_GIT_VERSION=v1.99.0+dynamic.12 fails_with 'client/v0.12.0 belongs to another commit' hack/tag-release.sh

  # Run the README's command, and its pinned form. Git fetches the copy, as it would from GitHub.
  install=$(grep '^go install ' README.md)
  for version in v0.12.0 latest; do
    rm -f "${copy}/kubectl-dynamic"
    GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://${PWD}.insteadOf GIT_CONFIG_VALUE_0=https://${address} \
      GOPRIVATE=${address} GOPROXY=file://${cache} \
      GOMODCACHE=${copy}/modules GOFLAGS="${GOFLAGS} -modcacherw" GOBIN=${copy} \
      sh -exc "${install/@latest/@${version}}"
    go version -m "${copy}/kubectl-dynamic" | grep -E "mod\s+${address}/client\s+v0\.12\.0\s"
  done
  rm -rf "${copy}"
}

# verify::vulnerabilities lists the reachable vulnerabilities of the release binaries and the
# client, and the advisories for Kubernetes itself. It fails if one has a fix that we lack. It uses
# the latest database, so it can start failing without any change.
verify::vulnerabilities() {
  local database found fixable
  hack/build.sh govulncheck
  database=$(GOFLAGS='' go -C / mod download -json golang.org/x/vulndb@latest | jq --raw-output .Dir)
  log::step "vulnerability database version: ${database##*@}"
  hack/verify/advisories_test.sh
  hack/verify/advisories.sh "${database}/data/osv"
  scan() {
    "${GO_OUT}/govulncheck" -C "$1" -db="file://${database}/data/osv" -format=json "${@:2}"
  }
  found=$(
    {
      # Use the release's toolchain, because the standard library is scanned too.
      GOTOOLCHAIN=$(version::tree_toolchain) \
        scan "${TREE}" ./cmd/kube{-apiserver,-controller-manager,-scheduler,-proxy,let,let-hold,adm,ctl,ctl-convert} &&
        scan "${REPO_ROOT}/client" ./... &&
        scan "${REPO_ROOT}/integrations" ./...
    } | jq --raw-output --slurp --from-file "${REPO_ROOT}/hack/verify/vulnerabilities.jq"
  )
  if [[ -n ${found} ]]; then
    echo "${found}"
  fi
  fixable=$(grep --count ', fixed in v' <<<"${found}" || true)
  log::step "$(grep --count . <<<"${found}" || true) reachable vulnerabilities, ${fixable} with a fixed version"
  if (( fixable > 0 )); then
    log::die "upgrade the modules above; see \"Override a dependency\" in docs/development/contributing.md"
  fi
}

case "$*" in
  "") set -- "${QUICK[@]}" ;;
  all) set -- "${QUICK[@]}" "${SLOW[@]}" ;;
esac
for check in "$@"; do
  if [[ ${check} != upstream-* ]] && ! declare -F "verify::${check}" >/dev/null; then
    log::die "unknown check '${check}'; valid checks: ${QUICK[*]} ${SLOW[*]}"
  fi
done
trap 'exit 130' INT
rows=() failed=()
# Do not run a check as the condition of 'if' or '||', because that would disable errexit in it.
set +o errexit
for check in "$@"; do
  echo "+++ ${check}"
  started=${SECONDS}
  (
    set -o errexit
    if [[ ${check} == upstream-* ]]; then run_upstream "${check#upstream-}"; else "verify::${check}"; fi
  )
  case $? in
    0) result=ok ;;
    *) result=FAILED failed+=("${check}") ;;
  esac
  rows+=($((SECONDS - started)) "${result}" "${check}")
done
echo
printf '%7s  %-7s  %s\n' seconds result check "${rows[@]}"
if (( ${#failed[@]} > 0 )); then
  log::die "to repeat the checks that failed, run: make verify WHAT='${failed[*]}'"
fi
