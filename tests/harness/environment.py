"""The settings of a test run (tests/README.md)."""

import os
import re
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SRS = os.environ.get("SRS_BIN") or "srs"
RUNS_ALL = os.environ.get("KEYSTONE_ALL") == "1"
IS_STRICT = os.environ.get("KEYSTONE_TEST_STRICT") == "1"


def has_srs() -> bool:
    return os.environ.get("KEYSTONE_MEDIA") != "builtin" and shutil.which(SRS) is not None


def programs_folder() -> Path:
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    return Path(os.environ.get("KEYSTONE_PROGRAMS") or built).resolve()


def read_seed() -> int:
    if text := os.environ.get("KEYSTONE_SEED"):
        if not re.fullmatch("[0-9]+", text) or int(text) >= 2**32:
            raise ValueError("KEYSTONE_SEED must be a decimal number from 0 to 4294967295")
        return int(text)
    head = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=False)
    if head.returncode != 0:
        raise ValueError(f"set KEYSTONE_SEED, because there is no commit to take it from: {head.stderr.strip()}")
    return int(head.stdout[:8], 16)
