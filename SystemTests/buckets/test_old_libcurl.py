"""Web requests work with the libcurl of older systems."""

import http.server
import re
import threading

from harness import BROKER_SECONDS, SCRIPTS, Broker


def test_metrics_are_exported_with_the_options_of_libcurl_7_61(system):
    real = re.search(r"libcurl\.so\.4 .*=> (\S+)", system.run("/sbin/ldconfig", "--print-cache").output)[1]
    library = ["-shared", "-fPIC", f'-DLIBCURL="{real}"', "-o", system.folder / "libcurl.so.4"]
    assert system.run("clang", *library, SCRIPTS / "old_libcurl.c").status == 0
    requests = threading.Semaphore(0)

    class Collector(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(200)
            self.end_headers()
            requests.release()

    with http.server.HTTPServer(("127.0.0.1", 0), Collector) as collector:
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        process, log = system.start(
            "broker",
            *["env", f"LD_LIBRARY_PATH={system.folder}", system.dmq, "server", "--listen", "127.0.0.1:0"],
            *["--data-dir", system.new_path("data"), "--set", "dmq.otlp.metrics.interval.ms=1s"],
            *["--set", f"dmq.otlp.endpoint=http://127.0.0.1:{collector.server_port}"],
        )
        broker = Broker(process, log)
        for _ in range(2):
            assert requests.acquire(timeout=BROKER_SECONDS)
        with open(f"/proc/{process.pid}/maps") as maps:
            assert f"{system.folder}/libcurl.so.4" in maps.read()
        assert broker.stop() == 0
        collector.shutdown()
    assert "OTLP export failed" not in log.read_text()
