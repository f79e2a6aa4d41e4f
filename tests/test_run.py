"""Tests the test runner, on a copy of its scripts whose parts are stand-ins."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from progress import progress

ROOT = Path(__file__).resolve().parent.parent
SCRIPTS = {"deploy": "tests/deploy.sh", "packages": "tests/install.sh", "docs": "scripts/docs.sh"}


def run(strict: str = "", **parts: str) -> tuple[int, list[str]]:
    """Runs parts that consist of these shell commands. Returns the exit status and the output."""
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        for folder in ("tests", "scripts"):
            (root / folder).mkdir()
        for script in ("run.sh", "stage.sh", "report.py", "progress.py"):
            shutil.copy(ROOT / "tests" / script, root / "tests")
        for part, commands in parts.items():
            (root / SCRIPTS[part]).write_text(f"#!/bin/sh\n{commands}\n")
            (root / SCRIPTS[part]).chmod(0o755)
        env = {**os.environ, "KEYSTONE_TEST_STRICT": strict}
        done = subprocess.run([root / "tests/run.sh", " ".join(parts)], env=env, capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()


class Runner(unittest.TestCase):
    def assert_ends(self, commands: str, status: int, closing: str) -> None:
        actual, lines = run(packages=commands)
        self.assertEqual((actual, lines[-1]), (status, closing))

    def test_counts_nextest_without_its_filtered_tests(self) -> None:
        summary = "\x1b[32;1m  Summary\x1b[0m [ 1s] 7 tests run: 4 passed (1 slow), 1 failed, 1 timed out, 1 exec failed"
        self.assert_ends(f"echo '{summary}, 9 skipped'; exit 100", 1, "4 passed, 3 failed, 0 skipped")

    def test_counts_vitest_and_tap_but_no_other_lines(self) -> None:
        lines = "   Tests  3 passed | 2 skipped (5)\n# pass 2\n# fail 0\n100 passed\ntest result: ok. 7 passed"
        self.assert_ends(f"echo '{lines}'", 0, "5 passed, 0 failed, 2 skipped")

    def test_a_part_without_counts_is_one_test(self) -> None:
        self.assert_ends("true", 0, "1 passed, 0 failed, 0 skipped")
        self.assert_ends("false", 1, "0 passed, 1 failed, 0 skipped")
        self.assert_ends("echo 'skipped it: no tool'", 0, "0 passed, 0 failed, 1 skipped")

    def test_either_the_status_or_a_count_fails_a_part(self) -> None:
        self.assert_ends("echo '# pass 2'; exit 3", 1, "2 passed, 1 failed, 0 skipped")
        self.assert_ends("echo '# fail 2'", 1, "0 passed, 2 failed, 0 skipped")

    def test_a_pass_that_checked_nothing_is_a_skip(self) -> None:
        commands = """echo 'skipped a: no SRS' >>"$KEYSTONE_TEST_SKIPS"; echo '# pass 2'"""
        self.assert_ends(commands, 0, "1 passed, 0 failed, 1 skipped")
        self.assert_ends(f"""echo 'skipped a: no Caddy' >>"$KEYSTONE_TEST_SKIPS"; {commands}""", 0, "1 passed, 0 failed, 1 skipped")
        status, lines = run(strict="1", packages=commands)
        self.assertEqual(status, 1)
        self.assertIn("skipped a: no SRS", lines)

    def test_an_expected_failure_is_listed_and_is_no_pass(self) -> None:
        status, lines = run(packages="echo 'expected failure a: freezes\n# pass 0\n# fail 0'")
        self.assertEqual((status, lines[-1]), (0, "0 passed, 0 failed, 0 skipped"))
        self.assertIn("expected failure a: freezes", lines)

    def test_failures_come_first_and_stop_no_other_part(self) -> None:
        status, lines = run(packages="echo quiet; echo 'skipped b: why'", deploy="echo broken; false", docs="true")
        self.assertEqual((status, lines[-1]), (1, "1 passed, 1 failed, 1 skipped"))
        self.assertLess(lines.index("broken"), lines.index("skipped b: why"))
        self.assertNotIn("quiet", lines)

    def test_the_summary_names_the_failed_checks_of_every_part(self) -> None:
        twice = "   FAIL [   0.204s] (  9/120) edge::api srt::a\n" * 2
        _, lines = run(deploy="echo 'FAILED alert rules'; false", packages=f"echo '{twice}'; false")
        named = [line for line in lines if line.startswith("failed in ")]
        self.assertEqual(named, ["failed in deploy: alert rules", "failed in packages: edge::api srt::a"])

    def test_progress_counts_each_test_once(self) -> None:
        failure = "        FAIL [   0.204s] (  9/120) edge::api srt::a"
        log = [failure, "        SLOW [> 60.000s] (───────) edge::api b", "        PASS [  61.011s] ( 10/120) edge::api b", failure]
        self.assertEqual(progress(log), "10 of 120 tests, 1 failed")
        self.assertEqual(progress(["   Compiling edge"]), "running")

    def test_a_rust_test_that_met_a_known_defect_is_no_pass_and_no_skip(self) -> None:
        status, lines = run(strict="1", packages="""echo 'expected failure a: twice' >>"$KEYSTONE_TEST_SKIPS"; echo '# pass 2'""")
        self.assertEqual((status, lines[-1]), (0, "1 passed, 0 failed, 0 skipped"))
        self.assertIn("expected failure a: twice", lines)

    def test_an_inconclusive_check_has_its_own_status_and_hides_no_failure(self) -> None:
        late = "echo 'inconclusive a: late\n# pass 1'"
        self.assert_ends(f"{late}; exit 75", 75, "1 passed, 0 failed, 0 skipped, 1 inconclusive")
        self.assert_ends(f"{late}; exit 1", 1, "1 passed, 1 failed, 0 skipped, 1 inconclusive")
        self.assert_ends("exit 75", 1, "0 passed, 1 failed, 0 skipped")
        self.assertEqual(run(packages=f"{late}; exit 75", docs="false")[0], 1)

    def test_every_part_is_in_one_stage_and_every_stage_has_a_job(self) -> None:
        def names(path: str, pattern: str) -> list[str]:
            found = re.findall(pattern, (ROOT / path).read_text(), re.MULTILINE)
            return sorted(re.findall(r"[a-z]+", " ".join(found)))

        environment = {"PATH": os.environ["PATH"]}
        listing = subprocess.check_output(["make", "help"], cwd=ROOT, env=environment, text=True).splitlines()
        self.assertLess(len(listing), 24)
        self.assertLessEqual(max(map(len, listing)), 80)
        stages = [line.split() for line in listing if line.startswith("    ")]
        self.assertEqual(sorted(part for stage in stages for part in stage[1:]), names("tests/run.sh", r"^part_(?!selected)(\w+)\(\)"))
        self.assertEqual(sorted(stage[0] for stage in stages), names(".github/workflows/nightly.yml", r"stage: \[(.*)\]"))


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f"# pass {result.testsRun - failed}\n# fail {failed}")
    sys.exit(1 if failed else 0)
