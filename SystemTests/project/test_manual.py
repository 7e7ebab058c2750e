"""The commands of the README and the reference work as they are printed."""

import pytest

# The commands run as they are printed.
pytestmark = pytest.mark.lanes(None)


@pytest.mark.seconds(10)
def test_the_commands_of_the_reference_work(system):
    system.scenario("manual.py")


def test_the_first_steps_of_the_page_about_security_work(system):
    system.scenario("first_steps.py")
