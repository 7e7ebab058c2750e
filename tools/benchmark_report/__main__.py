"""The command line of `tools/bench report`."""

import argparse
import sys
from pathlib import Path
from subprocess import CalledProcessError

from .blocks import BLOCKS
from .charts import draw_charts
from .measurements import Measurements, ReportError
from .pages import fill_blocks

_PAGES = [Path("docs/reference/benchmarks.md"), Path("README.md")]
_RESULTS = Path(".build/benchmark-results.json")


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="tools/bench report",
        description="Runs the benchmarks, and rewrites the figures in the manual and the README.",
    )
    parser.add_argument("--program", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--directory", type=Path, default=Path("/var/tmp"), help="on the disk to measure")
    parser.add_argument(
        "--continue", dest="continues", action="store_true", help=f"run only what {_RESULTS} lacks"
    )
    parser.add_argument("--kafka", type=Path, help="an unpacked release of Kafka, to run beside dmq")
    arguments = parser.parse_args()
    measured = Measurements(
        arguments.program, arguments.directory, _RESULTS, continues=arguments.continues, kafka=arguments.kafka
    )
    # No page changes before all benchmarks have run, so that it never mixes two runs.
    contents = {name: block(measured) for name, block in BLOCKS.items()}
    texts = {page: fill_blocks(page.read_text(encoding="utf-8"), contents.__getitem__) for page in _PAGES}
    draw_charts(measured, Path("docs/images"))
    for page, text in texts.items():
        page.write_text(text, encoding="utf-8")


try:
    main()
except (ReportError, OSError, CalledProcessError) as error:
    sys.exit(f"tools/bench report: {error}")
