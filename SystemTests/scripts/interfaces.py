"""What programs can use of a build: commands, options, settings, REST routes with their fields, metrics.

    interfaces.py read PROGRAMS HOST:PORT FILE        saves the list as JSON
    interfaces.py compare PROGRAMS HOST:PORT FILE...  prints each item of the lists that is missing

PROGRAMS is the directory with the built programs, HOST:PORT a broker of that build.

test_earlier_releases.py calls it; docs/internals/testing.md tells how a release is added. Additions are no difference.
"""

import json
import os
import re
import subprocess
import sys
import urllib.request

from records import PATIENCE_SECONDS

# The programs, each with the commands that its help text does not list under "commands:".
PROGRAMS = {
    "dmq": [], "dmq-dump-log": [],
    "dmq-bench": ["storage", "broker", "queue", "tls", "metadata", "acl", "planner", "scale", "client", "volume"]}


def rest(bootstrap, path, body=None, method="GET"):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{bootstrap}{path}", data=data, method=method)
    with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def help_text(program, words):
    """None for a command that does not exist."""
    done = subprocess.run([program, *words, "--help"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    return done.stdout if done.returncode == 0 else None


def options(text):
    """The options that a help text explains, short ones too."""
    found = set()
    for line in re.findall(r"^ {2,6}(-.*)$", text, re.M):
        found.update(re.match(r"(?:(-\w)(?:, |$))?(--[a-z][a-z0-9-]*)?", line).groups())
    return sorted(found - {None})


def commands(program, known):
    """The options of each command, by its words: of those that help texts list, and of the known ones."""
    found, left = {}, [[]] + [command.split() for command in known]
    while left:
        words = left.pop()
        text = None if " ".join(words) in found else help_text(program, words)
        if text is None:
            continue
        found[" ".join(words)] = options(text)
        listed = re.search(r"^commands:\n((?:  .*\n)+)", text, re.M)
        left += [words + [name] for name in re.findall(r"^  ([a-z]\S*)", listed[1], re.M)] if listed else []
    return found


def settings(program, bootstrap, *entity):
    command = [program, "config", "list", *entity, "--json", "--bootstrap", bootstrap]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=True)
    return sorted({json.loads(line)["name"] for line in done.stdout.splitlines()})


def read(programs, bootstrap, known):
    dmq = os.path.join(programs, "dmq")
    # Some metrics and all settings of topics need a topic.
    subprocess.run([dmq, "produce", "any", "--bootstrap", bootstrap], input=b"record\n", capture_output=True, check=True)
    document = json.loads(rest(bootstrap, "/api/v1/openapi.json"))
    return {
        "commands": {name: commands(os.path.join(programs, name), known[name]) for name in known},
        "routes": {
            f"{method.upper()} {path}": sorted(parameter["name"] for parameter in operation.get("parameters", []))
            for path, operations in document["paths"].items() for method, operation in operations.items()},
        "fields": {
            name: sorted(schema.get("properties", {})) for name, schema in document["components"]["schemas"].items()},
        "metrics": sorted(set(re.findall(r"^# TYPE (\S+)", rest(bootstrap, "/metrics"), re.M))),
        "settings": {
            "broker": settings(dmq, bootstrap, "--broker", "1"), "topic": settings(dmq, bootstrap, "--topic", "any")},
    }


def missing(expected, found, place=""):
    """The items of a list, or names of an object, that `found` lacks."""
    for name in expected:
        if name not in found:
            yield f"{place}/{name}"
        elif isinstance(expected, dict):
            yield from missing(expected[name], found[name], f"{place}/{name}")


def save(programs, bootstrap, path):
    with open(path, "w") as file:
        json.dump(read(programs, bootstrap, PROGRAMS), file, sort_keys=True, indent=1)
        file.write("\n")


def compare(programs, bootstrap, *paths):
    lists = []
    for path in paths:
        with open(path) as file:
            lists.append(json.load(file))
    known = {name: {words for one in lists for words in one["commands"][name]} for name in PROGRAMS}
    found = read(programs, bootstrap, known)
    faults = sorted({fault for expected in lists for fault in missing(expected, found)})
    sys.exit("\n".join(f"missing: {fault}" for fault in faults) or None)


if __name__ == "__main__":
    {"read": save, "compare": compare}[sys.argv[1]](*sys.argv[2:])
