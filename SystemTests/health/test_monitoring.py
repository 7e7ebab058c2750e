"""Metrics and traces. tools/system-tests installs Prometheus only for tests named test_metrics... here."""

import os

import pytest

from harness import LIBRDKAFKA_ATTEMPTS


@pytest.mark.seconds(25)
def test_metrics_are_those_of_the_documentation_dashboards_and_alerts_and_lags_are_exact(system):
    options = ["--rewrite"] if "DMQ_REWRITE_PAGES" in os.environ else []
    system.scenario("monitoring.py", *options, attempts=LIBRDKAFKA_ATTEMPTS)


@pytest.mark.seconds(10)
def test_a_collector_gets_metrics_and_spans_and_cannot_delay_the_broker(system):
    system.scenario("telemetry.py", attempts=LIBRDKAFKA_ATTEMPTS)
