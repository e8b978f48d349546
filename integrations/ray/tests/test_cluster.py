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

"""Tests with real Ray on a cluster."""

import base64
import re
import subprocess

import pytest
from conftest import INTEGRATION, eventually, kubectl

ACTORS = """
@ray.remote(runtime_env=LIMITED, num_cpus=0)
class Actor:
    def pid(self):
        return os.getpid()
"""


@pytest.mark.parametrize("runtime_env", ["OTHER_IMAGE", "{'image_uri': 'localhost/ray:humanize'}"])
def test_image_object_and_output(node, runtime_env):
    program = f"""
        import importlib.util
        assert not importlib.util.find_spec("humanize")
        @ray.remote(runtime_env={runtime_env})
        def size(data):
            import humanize
            print("to stdout")
            print("to stderr", file=sys.stderr)
            return humanize.naturalsize(data.count(b"x"), binary=True)
        assert ray.get(size.remote(ray.put(b"x" * (50 << 20)))) == "50.0 MiB"
    """
    node.run_until(program, "to stdout", "to stderr")


def test_limits_reach_the_cgroup(node):
    node.run("""
        @ray.remote(runtime_env=worker_container(memory="321Mi", cpu="1500m"))
        def read(*names):
            paths = ["/sys/fs/cgroup/" + name for name in names]
            return int(open(next(filter(os.path.exists, paths))).read().split()[0])
        assert ray.get(read.remote("memory.max", "memory/memory.limit_in_bytes")) == 321 << 20
        assert ray.get(read.remote("cpu.max", "cpu/cpu.cfs_quota_us")) == 150000
    """)


def test_working_dir(node):
    program = """
import ray, os
from ray_worker_container import worker_container
@ray.remote(runtime_env=worker_container(image="localhost/ray:humanize"))
def read():
    import humanize, local_module
    return open("data.txt").read().strip() + local_module.SUFFIX
print("got", ray.get(read.remote()))
"""
    node.shell(f"""
        mkdir -p '/tmp/a job' && cd '/tmp/a job'
        echo hello >data.txt; echo 'SUFFIX = "!"' >local_module.py
        base64 -d >job.py <<<{base64.b64encode(program.encode()).decode()}
    """)
    assert "got hello!" in node.run(
        program, init="ray.init(runtime_env={'working_dir': '/tmp/a job'})"
    )
    assert "got hello!" in node.shell(
        "cd '/tmp/a job'; ray job submit --working-dir=. -- python job.py"
    )


def test_whole_job_in_containers(node):
    page = (INTEGRATION / "README.md").read_text()
    runtime_env = re.search("```json\n(.*?)```", page, re.DOTALL)[1]
    limit = "cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; true"
    output = node.shell(f"ray job submit --runtime-env-json='{runtime_env}' -- sh -c '{limit}'")
    assert str(400 << 20) in output


def test_pip_with_the_nodes_image(node):
    node.run("""
        import zipfile
        with zipfile.ZipFile("/tmp/tiny-1-py3-none-any.whl", "w") as wheel:
            wheel.writestr("tiny.py", "VALUE = 7")
            metadata = "Metadata-Version: 2.1\\nName: tiny\\nVersion: 1"
            wheel.writestr("tiny-1.dist-info/METADATA", metadata)
            wheel.writestr("tiny-1.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true")
            wheel.writestr("tiny-1.dist-info/RECORD", "")
        @ray.remote(runtime_env={**LIMITED, "pip": [wheel.filename]})
        def read():
            import tiny
            # Only the Ray container has the wheel.
            return tiny.VALUE, os.path.exists("/tmp/tiny-1-py3-none-any.whl")
        assert ray.get(read.remote()) == (7, False)
    """)


def test_variables_arrive_and_stay_out_of_the_spec(node):
    driver, pid = node.start(r"""
        variables = {"SPACES": " a  b ", "QUOTES": "'\"`id`\\", "LINES": "a\nb\n", "EMPTY": "",
                     "KUBELET": "$(HOME) $$", "RAY": "${HOME}", "a.b": "é", "SECRET": "hunter2"}
        @ray.remote(num_cpus=0)
        class Actor:
            def read(self):
                return {name: os.environ.get(name) for name in variables}
        actors = [Actor.options(runtime_env={**extra, "env_vars": variables}).remote()
                  for extra in ({}, LIMITED, OTHER_IMAGE)]
        plain, *contained = ray.get([actor.read.remote() for actor in actors])
        assert plain["LINES"] == "a\nb\n" and plain["KUBELET"] == "$(HOME) $$", plain
        assert contained == [plain, plain], (plain, contained)
    """)
    pod = node.pod()
    assert len(pod["spec"]["containers"]) == 4
    assert "hunter2" not in str(pod) and node.shell("cat /run/ray/token") not in str(pod)
    node.shell(f"kill {pid}")
    driver.wait()


def test_workers_cannot_read_the_brokers_token(node):
    token = "/var/run/secrets/kubernetes.io/serviceaccount/token"
    find = f"cat /proc/[0-9]*/root{token} 2>/dev/null | wc -c"
    assert int(node.shell(find, container="broker")) > 0
    node.run(f"""
        import subprocess
        find = ray.remote(lambda: int(subprocess.check_output({find!r}, shell=True)))
        assert ray.get([find.remote(), find.options(runtime_env=LIMITED).remote()]) == [0, 0]
    """)


def test_task_over_its_limit(node):
    output = node.run_until(
        ACTORS
        + """
actor = Actor.remote()
pid = ray.get(actor.pid.remote())
neighbor = ray.remote(lambda: time.sleep(8)).options(runtime_env=LIMITED, max_retries=0).remote()
hog = ray.remote(lambda: len(b"x" * (500 << 20))).options(runtime_env=LIMITED, max_retries=0)
try:
    ray.get(hog.remote())
    sys.exit("the task succeeded")
except ray.exceptions.WorkerCrashedError:
    pass
ray.get(neighbor)
assert ray.get(actor.pid.remote()) == pid
""",
        "was OOMKilled; its memory limit is 300Mi",
    )
    assert "a subprocess" not in output


def test_without_limits_a_task_takes_memory_from_others(join, head):
    join()
    print(
        head.run("""
        options = dict(resources=SECOND, num_cpus=0)
        @ray.remote(**options)
        class Holder:
            def allocate(self, mebibytes):
                self.data = b"x" * (mebibytes << 20)
        # Both fit the 2Gi of the Ray container only if the first stays within its memory=.
        offender = Holder.options(memory=300 << 20).remote()
        ray.get(offender.allocate.remote(600))
        neighbor = Holder.options(memory=1200 << 20).remote()
        ray.get(neighbor.__ray_ready__.remote())
        try:
            ray.get(neighbor.allocate.remote(1100))
            for _ in range(90):
                time.sleep(1)
                ray.get(neighbor.__ray_ready__.remote())
            sys.exit("the neighbor survived")
        except ray.exceptions.RayError as error:
            print("the neighbor, which stayed within its memory=, failed:", str(error)[:400])
            assert "memory" in str(error)
    """)
    )


def setup_error(node, options):
    """Returns the last line of the exception that a task raises within a minute."""
    output = node.run(f"""
        try:
            ray.get(ray.remote(lambda: 1).options({options}).remote(), timeout=60)
        except ray.exceptions.RuntimeEnvSetupError as error:
            # Ray's log thread prints to the same stream, so write the whole line at once.
            sys.stdout.write("\\nexception: " + str(error).strip().splitlines()[-1] + "\\n")
        else:
            sys.exit("the task succeeded")
    """)
    match = re.search("^exception: (.*)", output, re.MULTILINE)
    assert match, output
    print(match[1])
    return match[1]


@pytest.mark.parametrize(
    "runtime_env, want",
    [
        ("worker_container(image='example.com/a')", "is not allowed: use one of"),
        ("{'image_uri': 'example.com/a'}", "is not allowed: use one of"),
        (
            "worker_container(image='localhost/ray:missing')",
            "(ErrImagePull|ImagePullBackOff).*the node can pull",
        ),
        (
            "worker_container(image='localhost/ray:no-python')",
            "python.* not found.*PATH has `python`",
        ),
        ("worker_container(image='localhost/ray:2.59.0')", "has Ray 2.59.0: use an image"),
        ("{**LIMITED, 'worker_container': {'memory': '400MB'}}", "memory is '400MB': specify"),
        (
            "{**LIMITED, 'worker_container': {'memroy': '1Gi'}}",
            "memroy.*: use a dict with the keys",
        ),
        ("{'worker_container': {'memory': '1Gi'}}", "would ignore worker_container: create"),
        (
            "{**LIMITED, 'working_dir': 'local:///run/ray'}",
            "cannot see its working_dir /run/ray: put",
        ),
        ("worker_container(memory='7Gi')", "must be less than or equal to pod limits"),
        (
            "{**OTHER_IMAGE, 'pip': ['a']}",
            "pip applies to the node's image.*: install the software",
        ),
        ("{**OTHER_IMAGE, 'uv': ['a']}", "uv applies to the node's image.*: install the software"),
        (
            "{**OTHER_IMAGE, 'conda': 'a'}",
            "conda applies to the node's image.*: install the software",
        ),
    ],
)
def test_errors(node, runtime_env, want):
    assert re.search(want, setup_error(node, f"runtime_env={runtime_env}"))


@pytest.mark.parametrize(
    "change, want",
    [
        (
            lambda spec: spec["containers"][0]["env"].pop(0),
            "this-node-lacks-the-ray-worker-container-plugin",
        ),
        (lambda spec: spec.pop("shareProcessNamespace"), "set shareProcessNamespace"),
        (
            lambda spec: spec["containers"][1]["command"].remove("--volume-mount=ray:/tmp/ray"),
            "cannot see /tmp/ray",
        ),
    ],
    ids=["no plugin", "no shared processes", "no shared directory"],
)
def test_misconfigured_node(head, join, change, want):
    join(change)
    assert want in setup_error(head, "runtime_env=LIMITED, resources=SECOND")


def test_thirty_crashes(node):
    node.run(
        ACTORS
        + """
actor = Actor.options(max_restarts=30, max_task_retries=-1).remote()
pids = set()
while len(pids) <= 30:
    pid = ray.get(actor.pid.remote())
    if pid not in pids:
        pids.add(pid)
        os.kill(pid, 9)
"""
    )


def test_kill_and_cancel(node):
    # The driver keeps running, because its exit would remove the workers too. Ray may also keep an
    # idle worker until then, so identify the two containers by their cgroups.
    driver, pid = node.start(
        ACTORS
        + """
actor = Actor.remote()
os.system(f"cat /proc/{ray.get(actor.pid.remote())}/cgroup >/tmp/ray/cgroups")
@ray.remote(runtime_env=LIMITED)
def sleep():
    open("/tmp/ray/task", "w").write(str(os.getpid()))
    time.sleep(600)
task = sleep.remote()
while not os.path.exists("/tmp/ray/task") or not os.path.getsize("/tmp/ray/task"):
    time.sleep(0.1)
os.system("cat /proc/$(cat /tmp/ray/task)/cgroup >>/tmp/ray/cgroups")
ray.kill(actor)
ray.cancel(task, force=True)
"""
    )
    ids = set(re.findall("[0-9a-f]{64}", node.shell("cat /tmp/ray/cgroups")))
    statuses = node.pod()["status"]["containerStatuses"]
    names = {s["name"] for s in statuses if s.get("containerID", "")[-64:] in ids}
    assert len(names) == 2
    eventually(lambda: (ids | names) & set(node.workers()), set())
    node.shell(f"kill {pid}")
    driver.wait()


def test_twenty_actors_and_a_killed_driver(node):
    driver, pid = node.start(
        ACTORS
        + """
actors = [Actor.remote() for _ in range(20)]
assert len(set(ray.get([actor.pid.remote() for actor in actors]))) == 20
"""
    )
    # Each worker has a container in the spec, a runtime container and an expiry.
    assert len(node.workers()) == 3 * 20
    node.shell(f"kill -KILL {pid}")
    driver.wait()


@pytest.mark.parametrize("process, container", [("raylet", "ray"), ("broker", "broker")])
def test_killed_daemon(head, join, process, container):
    second = join()
    program = (
        ACTORS
        + """
actors = [Actor.options(resources=SECOND).remote() for _ in range(2)]
ray.get([actor.pid.remote() for actor in actors])
"""
    )
    driver, pid = head.start(program)
    assert len(second.workers()) == 3 * 2
    # The restart of the container can end the session.
    subprocess.run(
        [
            "kubectl",
            "exec",
            "-n",
            head.namespace,
            second.name,
            "-c",
            container,
            "--",
            "killall",
            "-KILL",
            process,
        ]
    )
    eventually(second.workers, [])
    head.shell(f"kill {pid}")
    driver.wait()
    second.wait_until_ready()
    head.run(program)


def test_two_nodes_pass_objects(node, join):
    second = join()
    node.run("""
        here = {"node:" + ray.util.get_node_ip_address(): 0.01}
        @ray.remote(runtime_env=OTHER_IMAGE)
        def append(data):
            import humanize
            return data + ray.util.get_node_ip_address().encode() + b" "
        data = ray.put(b" " * (20 << 20))
        for resources in here, SECOND, here:
            data = append.options(resources=resources).remote(data)
        result = ray.get(data)
        first, middle, last = result.split()
        assert first == last != middle and len(result) > 20 << 20
    """)
    eventually(second.workers, [])


def test_serve_redeploys_one_of_two_images(node):
    print(
        node.run("""
        import threading, urllib.request
        from ray import serve
        @serve.deployment
        class Model:
            def __init__(self, version):
                self.version = version
            def __call__(self):
                import importlib.util
                return f"{self.version} {bool(importlib.util.find_spec('humanize'))} {os.getpid()}"
        def deploy(name, image, version):
            runtime_env = worker_container(image=image, memory="500Mi")
            options = {"runtime_env": runtime_env, "num_cpus": 0}
            app = Model.options(ray_actor_options=options).bind(version)
            serve.run(app, name=name, route_prefix="/" + name)
            return get(name)
        def get(name):
            with urllib.request.urlopen("http://127.0.0.1:8000/" + name, timeout=30) as response:
                return response.read().decode().split()
        stable = deploy("stable", "localhost/ray:node", "v0")
        assert stable[:2] == ["v0", "False"], stable
        responses, done = [], threading.Event()
        def send_requests():
            while not done.wait(0.05):
                try:
                    responses.append(get("stable"))
                except Exception as error:
                    responses.append(repr(error))
        sender = threading.Thread(target=send_requests, daemon=True)
        sender.start()
        replicas = [deploy("changing", "localhost/ray:humanize", f"v{i}") for i in range(11)]
        done.set()
        sender.join()
        assert [r[:2] for r in replicas] == [[f"v{i}", "True"] for i in range(11)], replicas
        assert len({r[2] for r in replicas}) == 11, replicas
        failed = [response for response in responses if response != stable]
        assert len(responses) > 100 and not failed, (len(responses), failed)
        serve.shutdown()
        print(f"{len(responses)} requests, {len(failed)} failed")
    """).partition("\n")[0]
    )


GPUS = """
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: gpus}
spec:
  devices:
    requests:
    - {name: first, exactly: {deviceClassName: dra.example.com}}
    - {name: second, exactly: {deviceClassName: dra.example.com}}
"""


@pytest.fixture
def dra_driver(namespace):
    with subprocess.Popen([INTEGRATION / "../../hack/demo/dra-test-driver.sh"]) as driver:
        kubectl(namespace, "apply", "-f", "-", input=GPUS)
        yield
        driver.terminate()


# The driver must outlast the Pod, so its fixture comes first.
def test_gpus(dra_driver, head, join):
    def with_gpus(spec):
        # The Ray container has no claim, so a worker cannot inherit the driver's variables.
        spec["resourceClaims"] = [{"name": "gpus", "resourceClaimName": "gpus"}]
        spec["containers"][0]["command"].append("--num-gpus=2")
        spec["containers"][1]["command"].append("--claim=gpus")

    join(with_gpus)
    head.run("""
        @ray.remote(num_gpus=1)
        def describe(own, other):
            # Neither task returns before the other has started.
            open("/tmp/ray/" + own, "w").close()
            while not os.path.exists("/tmp/ray/" + other):
                time.sleep(0.1)
            devices = sorted(name for name in os.environ if name.startswith("claim_"))
            return os.environ["CUDA_VISIBLE_DEVICES"], devices
        tasks = [describe.options(runtime_env=LIMITED).remote("a", "b"),
                 describe.options(runtime_env=OTHER_IMAGE).remote("b", "a")]
        results = sorted(ray.get(tasks, timeout=120))
        devices = ["claim_gpus_first", "claim_gpus_second"]
        assert results == [("0", devices), ("1", devices)], results
    """)


def test_changed_ray_fails_at_startup(node):
    output = node.shell("""
        mkdir /tmp/changed && cd /tmp/changed
        cat >sitecustomize.py <<END
import sys
if "runtime_env/agent" in " ".join(sys.orig_argv):
    from ray._private.runtime_env.image_uri import ImageURIPlugin
    ImageURIPlugin.create = lambda self, request: None
END
        # This command does not notice that its raylet has exited.
        PYTHONPATH=$PWD ray start --address=localhost:6379 --num-cpus=0 --node-manager-port=6381 \\
            --object-store-memory=80000000 --dashboard-agent-listen-port=0 &>/dev/null &
        trap "kill $!" EXIT
        cd /tmp/ray/session_latest/logs
        until grep -qs 'runtime_env_agent failed' raylet*.out; do sleep 1; ((SECONDS < 90)); done
        while (: </dev/tcp/127.0.0.1/6381); do sleep 1; ((SECONDS < 120)); done
        cat runtime_env_agent*.err
    """)
    assert "supports Ray 2.60 and 2.61" in output


def test_page(namespace):
    page = (INTEGRATION / "README.md").read_text()
    # The first block starts the cluster.
    script = "".join(re.findall("```shell\n(.*?)```", page, re.DOTALL)[1:])
    output = subprocess.check_output(
        ["bash", "-ec", script],
        cwd=INTEGRATION / "../..",
        stderr=subprocess.STDOUT,
        text=True,
        timeout=400,
    )
    for line in "".join(re.findall("```text\n(.*?)```", page, re.DOTALL)).splitlines():
        assert re.sub(r"pid=\d+", "", line.rstrip(" .")) in re.sub(
            r"pid=\d+|\x1b\[\d+m", "", output
        )
