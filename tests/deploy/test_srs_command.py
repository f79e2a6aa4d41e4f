"""Runs the commands of the SRS containers, with a script in place of SRS."""

import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

from harness.environment import ROOT

DEPLOY = ROOT / "deploy"
FAILED_HOOK = "on_play http://10.0.0.1:8082/v1/hooks/srs/srs-0/{0}, url=/v1/hooks/heartbeat/srs-0/{0}\n"
# On a busy machine, SRS can run ahead of the shell that started it. Nothing is written to the shell's input.
SLOW_SHELL = 'trap() { read -rt 0.2 || true; builtin trap "$@"; }\n'


def scripts():
    for name in ["option-a", "cluster"]:
        services = yaml.safe_load((DEPLOY / f"docker-compose.{name}.yml").read_text())["services"].values()
        yield from {service["command"][2].replace("$$", "$") for service in services if "ossrs/srs" in service["image"]}
    objects = yaml.safe_load_all((DEPLOY / "k8s/base/srs.yaml").read_text())
    pod = next(each for each in objects if each["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    script = pod["containers"][0]["args"][0]
    # The lines before this read the pod's mounted secret.
    yield "set -eu\n" + script[script.index("set -o pipefail") :]


class Command(unittest.TestCase):
    def start(self, script, srs):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (work / "objs").mkdir()
        (work / "objs/srs").write_text(f"#!/bin/bash\n{srs}")
        (work / "objs/srs").chmod(0o755)
        command = ["bash", "-c", SLOW_SHELL + script]
        return self.enterContext(subprocess.Popen(command, cwd=work, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def test_failure_is_logged_without_the_secret(self):
        for script in scripts():
            container = self.start(script, f"printf '{FAILED_HOOK.format('s3cret')}' >&2; exit 3")
            self.assertEqual((container.stdout.read(), container.wait()), (FAILED_HOOK.format("REDACTED"), 3), script)

    def test_sigterm_reaches_srs(self):
        for script in scripts():
            container = self.start(script, "trap 'echo stopped; exit' TERM; echo started; for _ in {1..300}; do sleep 0.1; done")
            self.assertEqual(container.stdout.readline(), "started\n")
            container.terminate()
            self.assertEqual((container.stdout.read(), container.wait()), ("stopped\n", 0), script)
