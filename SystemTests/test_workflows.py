"""Every test runs in a workflow. For Swift tests, tools/test itself fails if a suite or a test is skipped."""

import re
import sys

import pytest
import yaml

from harness import ROOT, SCRIPTS

CHECK = (ROOT / "tools/check").read_text()
# The commands of each step of tools/check, by its name.
STEPS = dict(re.findall(r"^step_(\w+)\(\) \{(.*?)\s\}$", CHECK, re.M | re.S))
MODULES = sorted((ROOT / "SystemTests").glob("*.py"))


def steps_of_workflows():
    """The steps of tools/check that a push or the schedule starts."""
    found = set()
    for file in (ROOT / ".github/workflows").glob("*.yml"):
        workflow = yaml.load(file.read_text(), yaml.BaseLoader)
        for job in workflow["jobs"].values() if {"push", "schedule"} & set(workflow["on"]) else ():
            commands = [step.get("run") for step in job["steps"]]
            if "tools/test" in commands:
                found.add("tests")
            if "tools/check ${{ matrix.step }}" in commands:
                found.update(job["strategy"]["matrix"]["step"])
    return found


def test_every_step_of_the_release_checks_runs_in_a_workflow():
    assert set(re.search(r"^all=\((.*?)\)", CHECK, re.M | re.S)[1].split()) == set(STEPS)
    assert steps_of_workflows() == set(STEPS)


@pytest.mark.seconds(8)
def test_every_system_test_is_selected_by_a_workflow(system):
    def collect(*options):
        listing = ["--collect-only", "--quiet", "--assert=plain", "--numprocesses=0", ROOT / "SystemTests"]
        finished = system.run(sys.executable, "-B", "-m", "pytest", *listing, *options)
        assert finished.status == 0
        return {line for line in finished.output.splitlines() if "::" in line}

    selected = collect()
    for step in steps_of_workflows():
        for markers in re.findall(r"tools/system-tests --forbid-skips -m '(.+)'$", STEPS[step], re.M):
            selected |= collect("-m", markers)
    assert sorted(collect("-m", "") - selected) == []
    # pytest would overlook a test in a file whose name does not begin with test_.
    written = {
        f"SystemTests/{file.name}::{name}"
        for file in MODULES
        for name in re.findall(r"^def (test_\w+)", file.read_text(), re.M)
    }
    assert sorted(written - {test.partition("[")[0] for test in selected}) == []


def test_every_script_has_a_caller():
    files = [*MODULES, *SCRIPTS.glob("*.py"), *(ROOT / "tools").iterdir()]
    texts = {file: file.read_text() for file in files if file.is_file()}
    for script in SCRIPTS.glob("*.py"):
        use = re.compile(rf'["/]{script.stem}\.py|(from|import) (scripts\.)?{script.stem}\b')
        others = [text for file, text in texts.items() if file != script and script.stem in text]
        assert any(map(use.search, others)), script.name


def test_no_module_imports_a_test_module():
    assert [
        file.name for file in MODULES if re.search(r"^ *(from|import) test_", file.read_text(), re.M)
    ] == []
