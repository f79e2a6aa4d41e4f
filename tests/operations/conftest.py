import pytest

from operations.server import prepare_machine


@pytest.fixture(autouse=True)
def machine(programs):
    prepare_machine(programs)
