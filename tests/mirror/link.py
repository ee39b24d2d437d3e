"""The network between the two clusters: a proxy before each broker of the source, which can be slow or cut."""

import contextlib
import socket
import threading
import time


class Link:
    def __init__(self):
        self.lock = threading.Lock()
        self.listeners, self.connections = [], set()
        self.is_cut, self.latency_seconds, self.bytes_per_second = False, 0.0, None
        self.free_at, self.bytes_from_source = 0.0, 0

    def lead_to(self, address: str) -> str:
        """Returns an address whose connections go on to `address`."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.listeners.append(listener)
        host, port = address.rsplit(":", 1)
        threading.Thread(target=self.accept, args=(listener, (host, int(port))), daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def accept(self, listener: socket.socket, broker: tuple[str, int]) -> None:
        with listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.carry, args=(listener.accept()[0], broker), daemon=True).start()

    def carry(self, near: socket.socket, broker: tuple[str, int]) -> None:
        with near, contextlib.suppress(OSError), socket.create_connection(broker) as far:
            with self.lock:
                if self.is_cut:
                    return
                self.connections.add(near)
            requests = threading.Thread(target=self.pump, args=(near, far, self.delay_request), daemon=True)
            requests.start()
            self.pump(far, near, self.delay_response)
            requests.join()
            with self.lock:
                self.connections.discard(near)

    def pump(self, source: socket.socket, sink: socket.socket, delay) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while piece := source.recv(8192 if self.bytes_per_second else 1 << 20):
                delay(len(piece))
                sink.sendall(piece)
        shut([source, sink])

    def delay_request(self, _size: int) -> None:
        time.sleep(self.latency_seconds)

    def delay_response(self, size: int) -> None:
        """All connections share the bandwidth."""
        with self.lock:
            now = time.monotonic()
            self.bytes_from_source += size
            self.free_at = max(self.free_at, now) + size / self.bytes_per_second if self.bytes_per_second else now
            wait = self.free_at - now
        time.sleep(wait)

    def cut(self) -> None:
        with self.lock:
            self.is_cut = True
            shut(self.connections)

    def mend(self) -> None:
        self.is_cut = False

    def close(self) -> None:
        self.cut()
        shut(self.listeners)


def shut(sockets) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
