"""A private /etc/hosts: the only source of names for programs run under `prefix`. Root only."""

import os

from masters import new_addr


def new_ip():
    return new_addr().split(":")[0]


class Hosts:
    def __init__(self, folder):
        self.ips = {}
        self.path = os.path.join(folder, "hosts")
        switch = os.path.join(folder, "nsswitch.conf")
        with open(switch, "w") as file:
            file.write("hosts: files\n")
        open(self.path, "w").close()
        script = ('mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/nsswitch.conf && '
                  'shift 2 && exec "$@"')
        self.prefix = ["unshare", "--mount", "sh", "-c", script, "sh", self.path, switch]

    def set(self, ips):
        """Rewrites the file in place, which its mounts need. None removes a name."""
        self.ips.update(ips)
        with open(self.path, "w") as file:
            file.write("".join(f"{ip} {name}\n" for name, ip in self.ips.items() if ip))

    def move(self, *names):
        self.set({name: new_ip() for name in names})
