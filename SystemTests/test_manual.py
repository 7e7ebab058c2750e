"""The commands in docs work as they are printed."""

import pytest


@pytest.mark.seconds(10)
@pytest.mark.usefixtures("mock_store")
def test_the_commands_of_the_operations_manual_work(system):
    system.scenario("manual.py")


def test_the_first_steps_of_the_page_about_security_work(system):
    system.scenario("first_steps.py")
