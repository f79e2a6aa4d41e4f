"""Selects tests by the settings of the run, and provides the fixtures that all folders share (README.md)."""

import os
import tempfile
from pathlib import Path

import pytest

from harness import environment, isolation, selection
from harness.cluster import Cluster
from harness.environment import ROOT

RELEASE_TIMEOUT_SECONDS = 7200
SEED = pytest.StashKey[int]()
SHARD = pytest.StashKey[slice]()


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config):
    try:
        config.stash[SEED] = environment.read_seed()
        config.stash[SHARD] = selection.shard(os.environ.get("KEYSTONE_SHARD") or "1/1")
    except ValueError as error:
        raise pytest.UsageError(str(error)) from error
    if not isolation.IS_INSIDE:
        config.option.xmlpath = config.option.xmlpath or str(ROOT / ".keystone/reports/pytest.xml")
    os.environ["KEYSTONE_SEED"] = str(config.stash[SEED])
    # As in the Makefile: the tools that scripts/setup.sh installs, and Debian's servers.
    os.environ["PATH"] = f"{ROOT}/.keystone/bin:{os.environ['PATH']}:/usr/sbin:/sbin"


def pytest_report_header(config):
    return f"KEYSTONE_SEED={config.stash[SEED]} KEYSTONE_PROGRAMS={environment.programs_folder()}"


def keep(config, items, kept):
    wanted = set(kept)
    config.hook.pytest_deselected(items=[item for item in items if item not in wanted])
    items[:] = kept


def sample(items, seed):
    candidates = [item for item in items if not item.get_closest_marker("release")]
    groups = {item.nodeid: marker.args for item in candidates if (marker := item.get_closest_marker("drawn"))}
    drawn = selection.draw(groups, seed)
    return [item for item in candidates if item.nodeid not in groups or item.nodeid in drawn]


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config, items):
    is_by_name = config.option.keyword or any("::" in argument for argument in config.args)
    if not is_by_name and not environment.RUNS_ALL:
        keep(config, items, sample(items, config.stash[SEED]))
    # pytest applies -k and -m here.
    yield
    keep(config, items, items[config.stash[SHARD]])
    for item in items:
        if item.get_closest_marker("release") and not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(RELEASE_TIMEOUT_SECONDS))
    items[:] = map(isolation.isolate, items)


def pytest_runtest_setup(item):
    if item.get_closest_marker("srs") and not environment.has_srs():
        pytest.skip("needs SRS, in SRS_BIN or on the PATH, and KEYSTONE_MEDIA other than builtin")


def fail_if_strict(report):
    if report.skipped and not hasattr(report, "wasxfail") and environment.IS_STRICT:
        report.outcome = "failed"
        report.longrepr = f"KEYSTONE_TEST_STRICT=1 allows no skip. {report.longrepr[2]}"
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    return fail_if_strict((yield))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report():
    return fail_if_strict((yield))


@pytest.fixture(scope="session")
def seed(pytestconfig):
    return pytestconfig.stash[SEED]


@pytest.fixture(scope="session")
def programs():
    """The folder of the built programs."""
    folder = environment.programs_folder()
    assert (folder / "keystone").exists(), f"{folder} has no programs: run `make build`, or set KEYSTONE_PROGRAMS"
    return folder


@pytest.fixture
def cluster(programs):
    """A cluster that is not up yet. Its folder is not in `tmp_path`, which PostgreSQL's user cannot enter."""
    with tempfile.TemporaryDirectory(prefix="keystone-test-") as home:
        yield Cluster(programs, Path(home))
