"""More chunkservers than one machine can run, for a real master."""

import queue
import selectors
import socket
import threading

import wire


class Players:
    """Chunkservers without a disk: they register, and say yes to whatever the master asks."""

    def __init__(self, port, count):
        self.selector = selectors.DefaultSelector()
        self.buffers = {}
        self.replies = queue.SimpleQueue()
        self.sending = threading.Lock()
        for number in range(1, count + 1):
            sock = socket.create_connection(("127.0.0.1", port), 10)
            uuid = number.to_bytes(16, "big")
            sock.sendall(wire.frame(wire.HELLO, wire.field(1, 1) + wire.field(2, 1) +
                                    wire.field(5, wire.ROLE_CHUNKSERVER) + wire.field(6, uuid)))
            assert wire.read_frame(sock)[0] == wire.HELLO
            addr = f"127.{(number >> 16) + 1}.{number >> 8 & 255}.{number & 255}:7401"
            sock.sendall(wire.frame(wire.REGISTER, wire.field(1, uuid) + wire.field(2, addr.encode()) +
                                    wire.field(3, f"rack{number % 40}".encode()) +
                                    wire.field(4, 4 << 40) + wire.field(5, number << 32)))
            self.buffers[sock] = b""
            self.selector.register(sock, selectors.EVENT_READ)
        self.socks = list(self.buffers)
        self.over = False
        self.thread = threading.Thread(target=self.play, daemon=True)
        self.thread.start()

    def answer(self, sock):
        data = self.buffers[sock] + sock.recv(1 << 20)
        while len(data) >= wire.HEADER_BYTES:
            kind, request = int.from_bytes(data[6:8], "little"), int.from_bytes(data[8:16], "little")
            size = wire.HEADER_BYTES + sum(int.from_bytes(data[at:at + 4], "little") for at in (20, 24))
            if len(data) < size:
                break
            if not data[16] & wire.FLAG_REPLY:
                with self.sending:
                    sock.sendall(wire.frame(kind, flags=wire.FLAG_REPLY, request=request))
            elif kind != wire.REGISTER:
                self.replies.put(data[:size])
            data = data[size:]
        self.buffers[sock] = data

    def call(self, number, frame):
        """The player of that number sends a request, and waits until it has succeeded."""
        with self.sending:
            self.socks[number].sendall(frame)
        reply = self.replies.get(timeout=60)
        assert not reply[16] & wire.FLAG_ERROR, reply

    def play(self):
        while not self.over:
            for key, _ in self.selector.select(0.2):
                self.answer(key.fileobj)

    def close(self):
        self.over = True
        self.thread.join()
        for sock in self.buffers:
            sock.close()
