"""Runs a command in new namespaces and a new cgroup, with a work folder that has a copy of Keystone's packages. Needs root.

python -m deploy.hosting.sandbox PACKAGES COMMAND...
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from deploy.hosting.machine import prepare_image, run
from harness.environment import ROOT

IMAGE = ROOT / ".keystone/debian-12"
DEBIAN_PACKAGES = ["postgresql", "redis-server", "caddy", "ffmpeg", "libsrt1.5-openssl"]
WORK_VARIABLE = "KEYSTONE_TEST_WORK"


def main(packages: str, *command: str) -> int:
    prepare_image(IMAGE, DEBIAN_PACKAGES)
    [hierarchy, *_] = run("findmnt", "--noheadings", "--types", "cgroup2", "--output", "TARGET").split()
    [own] = re.findall(r"^0::/(.*)", Path("/proc/self/cgroup").read_text(), re.MULTILINE)
    cgroup = Path(hierarchy, own, f"keystone-hosting-{os.getpid()}")
    cgroup.mkdir()
    enter = 'echo $$ >"$0/cgroup.procs" && exec unshare --net --mount --cgroup --pid --fork --kill-child --mount-proc "$@"'
    try:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as work:
            shutil.copytree(packages, Path(work, "packages"))
            return subprocess.run(["sh", "-c", enter, cgroup, *command], env=os.environ | {WORK_VARIABLE: work}).returncode
    finally:
        for folder, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(folder)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
