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

# Checks that this machine can run the named make targets. The Makefile runs this script before it
# builds anything. For the needs of each target, see hack/lib/requirements.sh.
#
# Usage: hack/preflight.sh target...
#
# Environment:
#   WHAT   the binaries or checks that the targets are limited to

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

read -ra what <<<"${WHAT:-}"
rows=()
for target in "$@"; do
  [[ -v REQUIREMENTS[${target}] ]] ||
    log::die "'${target}' is not a target in hack/lib/requirements.sh; see: make help-all"
  if (( ${#what[@]} == 0 )); then
    rows+=("${target}")
    continue
  fi
  case "${target}" in
    all|build) rows+=(build "${what[@]/#/build/}") ;;
    verify|update)
      checks=("${what[@]/#upstream-*/upstream}")
      rows+=(build "${checks[@]/#/verify/}") ;;
    *) rows+=("${target}") ;;
  esac
done
preflight::run "${rows[@]}"
