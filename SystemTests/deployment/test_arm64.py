"""The C code compiles for arm64, and its part of dmq runs there, under QEMU's emulation of a process."""

import pytest

from harness import ROOT, SCRIPTS

pytestmark = pytest.mark.release

SHIMS = ROOT / "Sources/CLibraries/CShims"
# The headers of libraries are this machine's. Those of the C library and of the kernel are arm64's.
COMPILE = ["clang", "--target=aarch64-linux-gnu", "-O2", "-Wall", "-Werror", f"-I{SHIMS}/include"]


@pytest.fixture(autouse=True)
def tools(system):
    packages = ["gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "qemu-user"]
    assert system.run(ROOT / "tools/install", *packages).status == 0


def test_all_c_code_of_the_programs_compiles(system):
    multiarch = system.run("gcc", "-print-multiarch").output.strip()
    for source in sorted(
        [*ROOT.glob("Sources/**/*.c"), *ROOT.glob("Benchmarks/**/*.c"), *ROOT.glob("Sources/**/shim.h")]
    ):
        options = [
            f"-I{source.parent}/include",
            "-idirafter",
            f"/usr/include/{multiarch}",
            "-Wno-unused-function",
        ]
        output = system.new_path("object")
        compiled = system.run(
            *COMPILE,
            *options,
            "-xc-header" if source.suffix == ".h" else "-c",
            source,
            "-o",
            output,
            f"-I{ROOT}",
        )
        assert compiled.status == 0, compiled.output


@pytest.mark.parametrize("page", [4096, 65536])
def test_checksums_faults_and_crash_reports_work(system, page):
    program = system.new_path("check")
    built = system.run(*COMPILE, "-Wextra", SCRIPTS / "shims_check.c", *SHIMS.glob("*.c"), "-o", program)
    assert built.status == 0, built.output
    emulator = ["qemu-aarch64", "-L", "/usr/aarch64-linux-gnu", "-p", page]
    finished = system.run(*emulator, program, system.new_path("mapped"))
    assert (finished.status, finished.output.split()) == (0, ["table", "armv8-crc"])
