"""Every test runs in a workflow. For Swift tests, tools/test itself fails if a suite or a test is skipped."""

import re
import shutil
import sys

import pytest
import yaml

from harness import ROOT, SCRIPTS

CHECK = (ROOT / "tools/check").read_text()
# The commands of each step of tools/check, by its name.
STEPS = dict(re.findall(r"^step_(\w+)\(\) \{(.*?)\s\}$", CHECK, re.M | re.S))
MODULES = sorted(file for file in ROOT.glob("SystemTests/**/*.py") if file.parent != SCRIPTS)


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

    # No workflow can run the tests marked kafka or karapace: the scripts install neither program.
    # The step `endurance` runs those marked earlier, through tools/test-upgrade.
    markers = ["not release or kafka or karapace or earlier"]
    for step in steps_of_workflows():
        markers += re.findall(r"tools/system-tests --forbid-skips[\\\s]+-m '(.+)'$", STEPS[step], re.M)
        markers += re.findall(r"tools/testing/guest-tests (\w+)$", STEPS[step], re.M)
    selected = collect("-m", " or ".join(f"({each})" for each in markers))
    assert sorted(collect("-m", "") - selected) == []
    # pytest would overlook a test in a file whose name does not begin with test_.
    written = {
        f"{file.relative_to(ROOT)}::{name}"
        for file in MODULES
        for name in re.findall(r"^def (test_\w+)", file.read_text(), re.M)
    }
    assert sorted(written - {test.partition("[")[0] for test in selected}) == []


def test_the_rolling_upgrade_starts_outside_pytest(system):
    command = ["env", "--unset=PYTHONPATH", sys.executable, "-B", SCRIPTS / "upgrade.py", "--help"]
    assert system.run(*command).status == 0


def test_every_script_has_a_caller():
    tools = [file for file in ROOT.glob("tools/**/*") if not file.suffix]
    files = [*MODULES, *SCRIPTS.glob("*.py"), *tools, *ROOT.glob("Benchmarks/**/*.py")]
    texts = {file: file.read_text() for file in files if file.is_file()}
    for script in SCRIPTS.glob("[!_]*.py"):
        use = re.compile(rf'["/]{script.stem}\.py|(from|import) (scripts\.)?{script.stem}\b')
        others = [text for file, text in texts.items() if file != script and script.stem in text]
        assert any(map(use.search, others)), script.name


def test_no_module_imports_a_test_module():
    assert [
        file.name for file in MODULES if re.search(r"^ *(from|import) test_", file.read_text(), re.M)
    ] == []


def test_the_release_workflow_builds_from_a_tag_and_cannot_publish():
    text = (ROOT / ".github/workflows/release.yml").read_text()
    workflow = yaml.load(text, yaml.BaseLoader)
    (job,) = workflow["jobs"].values()
    assert workflow["on"] == {"push": {"tags": ["v[0-9]*"]}}
    assert workflow["permissions"] == {"contents": "read"}
    assert "permissions" not in job and "secrets." not in text
    *_, build, upload = job["steps"]
    assert build["run"] == f'tools/maintenance/release "$GITHUB_REF_NAME" --output {upload["with"]["path"]}'


def test_the_chart_has_the_version_of_dmq(system):
    chart = yaml.safe_load((ROOT / "packaging/helm/dmq/Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == system.run(system.dmq, "--version").output.split()[1]


def tagged_checkout(
    system, tag="v1.2.3", chart="1.2.3", program="1.2.3", table="dmq 1.2.3", image='echo >"$4"', then="true"
):
    """A repository with tools/maintenance/release, and stand-ins for the tools that build."""
    root = system.new_path("checkout")
    shutil.copytree(ROOT / "Benchmarks", root / "Benchmarks")
    files = {
        "README.md": "",
        "docs/reference/benchmarks.md": f"<!-- tools/bench report: tls -->\n{table}\n<!-- end -->",
        "packaging/helm/dmq/Chart.yaml": f'version: {chart}\nappVersion: "{chart}"',
        "archive/bin/dmq": f"echo dmq {program}",
        "tools/package": 'mkdir "$2" && tar -czf "$2/dmq-1.2.3-linux-test.tar.gz" archive',
        "tools/image": image,
        "tools/testing/conda-program": "echo tools/helm",
        "tools/helm": '[ "$1" = lint ] || echo >"$4/dmq-1.2.3.tgz"',
    }
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"#!/bin/sh\n{text}\n")
        (root / name).chmod(0o755)
    shutil.copytree(ROOT / "tools/maintenance", root / "tools/maintenance")
    shutil.copy(ROOT / "tools/bench", root / "tools")
    commit = "git -c user.name=test -c user.email=test@localhost commit -m test"
    script = f'cd "$0"; git init; git add .; {commit}; git tag {tag}; {then}'
    assert system.run("env", "GIT_CONFIG_GLOBAL=/dev/null", "sh", "-ec", script, root).status == 0
    return root


def test_a_release_has_a_checksum_of_each_file_and_is_not_overwritten(system):
    output = system.new_path("release")
    command = [tagged_checkout(system) / "tools/maintenance/release", "v1.2.3", "--output", output]
    assert system.run(*command).status == 0
    checked = system.run("env", "--chdir", output, "sha256sum", "--check", "SHA256SUMS")
    assert checked.output.count(": OK") == len(list(output.glob("dmq*"))) == 3
    assert "is not empty" in system.run(*command).output


@pytest.mark.parametrize(
    "difference, message",
    [
        ({"tag": "v1.2.2"}, "not at the tag v1.2.3"),
        ({"chart": "1.2.2"}, "Chart.yaml has version 1.2.2"),
        ({"program": "1.2.2"}, "prints dmq 1.2.2"),
        ({"table": "dmq 1.2.2"}, "tls is of dmq 1.2.2"),
        ({"table": "no figures"}, "tls names no version"),
        ({"then": "touch New.swift"}, "has changes"),
        ({"image": "echo no image; exit 1"}, "no image"),
    ],
)
def test_a_release_that_is_inconsistent_or_incomplete_leaves_no_files(system, difference, message):
    root = tagged_checkout(system, **difference)
    refused = system.run(root / "tools/maintenance/release", "v1.2.3")
    assert refused.status == 1 and message in refused.output
    assert not (root / ".build").exists()
