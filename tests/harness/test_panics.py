import pytest

from harness.cluster import Cluster

# Stands in for `keystone up`.
PROGRAM = """#!/bin/sh
mkdir -p data/log && touch data/doctor.env
echo "thread 'main' (7) panicked at edge/src/main.rs:1:1:" {redirection}
printf '\\nlogs data/log\\nCtrl-C stops everything.\\n'
"""


@pytest.mark.parametrize("redirection", [">data/log/edge-0.log", ">data/log/edge-0.log.old", ">&2"])
def test_a_panic_fails_the_test(tmp_path, redirection):
    (tmp_path / "keystone").write_text(PROGRAM.format(redirection=redirection))
    (tmp_path / "keystone").chmod(0o755)
    with pytest.raises(AssertionError, match="panicked at edge/src/main.rs"), Cluster(tmp_path, tmp_path).up():
        pass
