"""The S3 console in a headless browser, used with the mouse and the keyboard."""

import base64
import json
import os

from browser import Browser
from waiting import wait_until

# Not a loopback name, so the page gets no crypto.subtle.
HOST = "files.test"
CONTROLS = "a, button, summary, input, select, textarea"
# The first control with that label, in the dialog if one is open.
FIND = """(label) => [...(document.querySelector('dialog') || document).querySelectorAll('%s')]
    .find((each) => each.checkVisibility() && !each.disabled && !each.ariaBusy && [
        each.ariaLabel, each.matches('a, button, summary') && each.textContent,
        ...[...each.labels || []].map((l) => (l.querySelector('span') || l).textContent),
    ].includes(label))""" % CONTROLS
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32}


class Console(Browser):
    def __init__(self, width=1100, height=760):
        rules = f"MAP {HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
        super().__init__(width, height, f"--host-resolver-rules={rules}", "--no-proxy-server",
                         "--lang=en-US", mobile=False)
        for domain in ("Page", "Runtime", "Log"):
            self.tell(f"{domain}.enable")
        self.tell("Page.setInterceptFileChooserDialog", enabled=True)
        self.tell("Emulation.setFocusEmulationEnabled", enabled=True)

    def tell(self, method, **params):
        return self.ask(method, self.session, **params)

    def take_events(self, method):
        self.value("0")
        found = [event["params"] for event in self.events if event.get("method") == method]
        self.events = [event for event in self.events if event.get("method") != method]
        return found

    def faults(self):
        """Uncaught exceptions, and violations of the page's policy, since the last call."""
        return self.take_events("Runtime.exceptionThrown") + [
            logged for logged in self.take_events("Log.entryAdded")
            if logged["entry"]["level"] == "error" and logged["entry"]["source"] != "network"]

    def load(self, url):
        """Returns once the earlier document is gone."""
        self.value("window.isOld = true")
        self.open(url)
        self.until("!window.isOld && document.readyState === 'complete'")

    def sign_in(self, url, key, place=""):
        """Without loading the console again, which takes longer than most tests."""
        if not self.value(f"location.href.startsWith('{url}/_console/')"):
            self.load(f"{url}/_console/")
        self.until("document.querySelector('h1') !== null")
        self.value("document.querySelector('#menu button')?.click()")
        self.until("!document.querySelector('#menu button')")
        self.value(f"history.replaceState(null, '', '#{place}')")
        self.type("Access key", key["access_key"])
        self.type("Secret key", key["secret_key"])
        if "token" in key:
            self.click("Temporary key")
            self.type("Session token", key["token"])
        self.press("Enter")

    def until(self, expression):
        found = []
        try:
            wait_until(lambda: found.append(self.value(expression)) or found[-1], expression)
        except BaseException:
            print(self.text(), self.faults())
            raise
        return found[-1]

    def text(self):
        return self.value("document.documentElement.innerText")

    def sees(self, text):
        self.until(f"document.body.innerText.includes({json.dumps(text)})")

    def on(self, label, function):
        """Waits until a function of the control with that label gives a true value."""
        return self.until(f"[({FIND})({json.dumps(label)})].filter(Boolean).map({function})[0]")

    def click(self, label):
        """After a link to another page, returns once the earlier page is gone."""
        self.until("!document.body.innerText.includes('Loading…')")  # or the control may move
        x, y = self.on(label, """(control) => {
            const leaves = control.matches('[href^="#"]') && control.hash !== location.hash;
            window.oldHeading = leaves && document.querySelector('h1');
            control.scrollIntoView({block: 'center'});
            const {x, y, width, height} = control.getClientRects()[0];
            const point = [x + width / 2, y + height / 2];
            return control.contains(document.elementFromPoint(...point)) && point; }""")
        for kind in ("mousePressed", "mouseReleased"):
            self.tell("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)
        self.until("!window.oldHeading?.isConnected")

    def type(self, label, text):
        self.on(label, "(input) => (input.focus(), input.select(), true)")
        self.tell("Input.insertText", text=text)

    def choose(self, label, value):
        self.on(label, f"(input) => (input.value = {json.dumps(value)}, "
                       "input.dispatchEvent(new Event('change')))")

    def read(self, label):
        return self.on(label, "(input) => input.value")

    def press(self, key):
        text = {"Enter": "\r", " ": " "}.get(key, "")
        for kind in ("keyDown", "keyUp"):
            self.tell("Input.dispatchKeyEvent", type=kind, key=key, text=text,
                      windowsVirtualKeyCode=KEY_CODES[key])

    def confirm(self, label):
        self.until("document.querySelector('dialog') !== null")
        self.click(label)
        self.until("!document.querySelector('dialog')")

    def shows_names(self, *names):
        self.until("JSON.stringify([...document.querySelectorAll('tbody bdi')]"
                   f".map((name) => name.textContent)) === JSON.stringify({json.dumps(names)})")

    def pick(self, label, *paths):
        self.click(label)
        opened = []
        wait_until(lambda: opened.extend(self.take_events("Page.fileChooserOpened")) or opened,
                   "the file chooser")
        self.tell("DOM.setFileInputFiles", files=[str(path) for path in paths],
                  backendNodeId=opened[0]["backendNodeId"])

    def drop(self, *paths):
        data = {"items": [], "files": [str(path) for path in paths], "dragOperationsMask": 1}
        for kind in ("dragEnter", "dragOver", "drop"):
            self.tell("Input.dispatchDragEvent", type=kind, x=300, y=400, data=data)

    def download(self, label, folder):
        """The name and the contents of the file that a click saves."""
        folder.mkdir()
        self.ask("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder),
                 eventsEnabled=True)
        self.click(label)
        wait_until(lambda: any(progress["state"] == "completed" for progress
                               in self.take_events("Browser.downloadProgress")), "the download")
        [path] = folder.iterdir()
        return path.name, path.read_bytes()

    def screenshot(self, name):
        """Saves one if $SCREENSHOTS names a directory."""
        if folder := os.environ.get("SCREENSHOTS"):
            with open(os.path.join(folder, f"{name}.png"), "wb") as file:
                file.write(base64.b64decode(self.tell("Page.captureScreenshot")["data"]))
