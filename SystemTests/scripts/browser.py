"""Chromium without a window, controlled by its DevTools protocol over a pipe.

It may load nothing but pages of 127.0.0.1, and keeps its profile in a folder that is deleted at the end.
"""

import json
import os
import shutil
import subprocess
import tempfile
import time

PATIENCE_SECONDS = 60
FLAGS = [
    "--headless=new", "--no-sandbox", "--remote-debugging-pipe", "--no-first-run", "--disable-gpu",
    "--disable-background-networking", "--disable-component-update", "--disable-default-apps", "--disable-sync",
    "--disable-extensions", "--disable-dev-shm-usage", "--no-default-browser-check", "--metrics-recording-only",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--proxy-server=direct://", "--mute-audio",
]


class Browser:
    def __init__(self):
        assert shutil.which("chromium"), "chromium: not found"
        self.profile = tempfile.mkdtemp(prefix="dmq-browser-")
        # Chromium reads commands from descriptor 3 and writes events to descriptor 4, with a zero behind each.
        command_in, self.commands = os.pipe()
        self.events, event_out = os.pipe()
        self.process = subprocess.Popen(
            ["bash", "-c", f'exec "$@" 3<&{command_in} 4>&{event_out}', "bash", "chromium",
             f"--user-data-dir={self.profile}", *FLAGS, "about:blank"],
            pass_fds=(command_in, event_out), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={**os.environ, "HOME": self.profile})
        os.close(command_in)
        os.close(event_out)
        self.buffer = b""
        self.number = 0
        self.session = None
        self.requests = []
        self.faults = []
        target = next(t for t in self.call("Target.getTargets")["targetInfos"] if t["type"] == "page")
        self.session = self.call("Target.attachToTarget", targetId=target["targetId"], flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Network", "Log"):
            self.call(f"{domain}.enable")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.commands)
        os.close(self.events)
        shutil.rmtree(self.profile, ignore_errors=True)

    def receive(self):
        while b"\0" not in self.buffer:
            more = os.read(self.events, 1 << 20)
            assert more, "the browser has ended"
            self.buffer += more
        text, self.buffer = self.buffer.split(b"\0", 1)
        message = json.loads(text)
        method, content = message.get("method"), message.get("params", {})
        if method == "Network.requestWillBeSent":
            self.requests.append(content["request"]["url"])
        elif method == "Runtime.exceptionThrown":
            self.faults.append(json.dumps(content["exceptionDetails"])[:2000])
        elif method == "Log.entryAdded" and content["entry"]["source"] in ("security", "javascript"):
            self.faults.append(content["entry"]["text"])
        return message

    def call(self, method, **parameters):
        self.number += 1
        message = {"id": self.number, "method": method, "params": parameters}
        if self.session:
            message["sessionId"] = self.session
        os.write(self.commands, json.dumps(message).encode() + b"\0")
        while (answer := self.receive()).get("id") != self.number:
            pass
        assert "error" not in answer, f"{method}: {answer['error']}"
        return answer["result"]

    def run(self, script):
        """Runs JavaScript, and returns the value of its last expression."""
        result = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in result, f"{script}: {result['exceptionDetails']}"
        return result["result"].get("value")

    def wait(self, script, seconds=PATIENCE_SECONDS):
        """Waits until an expression is true, and returns its value."""
        deadline = time.monotonic() + seconds
        while not (found := self.run(script)):
            shown = "" if time.monotonic() < deadline else self.run("document.body?.innerText")
            assert time.monotonic() < deadline, f"not true in time: {script}\n{shown[:2000]}"
            time.sleep(0.05)
        return found

    def open(self, address):
        self.call("Page.navigate", url=address)

    def look(self, width, theme, height=900):
        """Sets the size of the window and the theme of the system."""
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                  mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": theme}])

    def delay(self, milliseconds):
        """Delays all responses."""
        self.call("Network.emulateNetworkConditions", offline=False, latency=milliseconds, downloadThroughput=-1,
                  uploadThroughput=-1)

    def key(self, key, text=None, shift=False):
        codes = {"Tab": 9, "Enter": 13, "Escape": 27, "ArrowDown": 40}
        text = text or {"Enter": "\r"}.get(key) or (key if len(key) == 1 else None)
        common = {"key": key, "modifiers": 8 if shift else 0, "windowsVirtualKeyCode": codes.get(key, 0)}
        self.call("Input.dispatchKeyEvent", type="keyDown", **common, **({"text": text} if text else {}))
        self.call("Input.dispatchKeyEvent", type="keyUp", **common)

    def type(self, text):
        self.call("Input.insertText", text=text)
