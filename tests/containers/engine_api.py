"""Stands in for a Docker engine: the few routes of its API that Testcontainers calls, with containers of folder_engine.py.

    engine_api.py COMMAND...    runs the command with DOCKER_HOST set, and ends as it does
"""

import io
import json
import os
import re
import socket
import subprocess
import sys
import tarfile
import threading
import time
import uuid
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote, urlsplit

from folder_engine import FolderNetwork, open_image

IMAGE, IMAGE_ID, API_VERSION, LONG_AGO = "ottla:8.0.0", "sha256:" + "0" * 64, "1.44", "2026-01-01T00:00:00Z"
NETWORK = FolderNetwork(open_image())
CONTAINERS, EXECS = {}, {}


def in_background(function, *arguments) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def pass_on(source: socket.socket, sink: socket.socket) -> None:
    try:
        while some := source.recv(65536):
            sink.sendall(some)
        sink.shutdown(socket.SHUT_WR)
    except OSError:
        sink.close()


def publish(address: str, port: int) -> int:
    """Passes connections to a free port on to a container's."""
    listener = socket.create_server(("127.0.0.1", 0))

    def accept() -> None:
        while True:
            outside = listener.accept()[0]
            try:
                inside = socket.create_connection((address, port))
            except OSError:
                outside.close()
                continue
            in_background(pass_on, outside, inside)
            in_background(pass_on, inside, outside)

    in_background(accept)
    return listener.getsockname()[1]


def frame(stream: int, content: bytes) -> bytes:
    return bytes([stream, 0, 0, 0]) + len(content).to_bytes(4, "big") + content if content else b""


class Routes(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_) -> None:
        pass

    def handle(self) -> None:
        # Clients hang up when they have seen the line that they waited for.
        with suppress(ConnectionError):
            super().handle()

    def read_body(self) -> bytes:
        if "chunked" not in self.headers.get("Transfer-Encoding", ""):
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
            body += chunk
        return body

    def answer(self, content=None, status: int = 200) -> None:
        body = b"" if content is None else content if isinstance(content, bytes) else json.dumps(content).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Api-Version", API_VERSION)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def route(self) -> None:
        url = urlsplit(self.path)
        self.query, self.body = {name: values[0] for name, values in parse_qs(url.query).items()}, self.read_body()
        request = f"{self.command} {unquote(re.sub(r'^/v[0-9.]+/', '/', url.path))}"
        for pattern, handle in ROUTES:
            if found := re.fullmatch(pattern, request):
                return handle(self, *found.groups())
        print(f"the stand-in for the engine has no {request}", file=sys.stderr)
        self.answer({"message": f"no {request}"}, 404)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = route

    def create(self) -> None:
        config, container_id = json.loads(self.body), uuid.uuid4().hex * 2
        assert config["Image"] == IMAGE, config["Image"]
        env = dict(variable.split("=", 1) for variable in config.get("Env") or [])
        container = NETWORK.create(container_id[:12], env, config.get("Entrypoint") or None, config.get("Cmd") or [], {}, None)
        NETWORK.containers.append(container)
        exposed = {port.removesuffix("/tcp") for port in config.get("ExposedPorts") or {}}
        ports = {f"{port}/tcp": [{"HostIp": "0.0.0.0", "HostPort": str(publish(container.address, int(port)))}] for port in exposed}
        CONTAINERS[container_id] = container, {**config, "Hostname": container.name, "Tty": False}, ports
        self.answer({"Id": container_id, "Warnings": []}, 201)

    def inspect(self, container_id: str) -> None:
        container, config, ports = CONTAINERS[container_id]
        status = "created" if not container.process else "running" if container.exit_status() is None else "exited"
        state = {"Status": status, "Running": status == "running", "Paused": False, "ExitCode": 0, "StartedAt": LONG_AGO,
                 "FinishedAt": "0001-01-01T00:00:00Z"}
        network = {"IPAddress": container.address, "Gateway": f"{NETWORK.subnet}.1", "NetworkID": "bridge"}
        self.answer({"Id": container_id, "Name": f"/{container.name}", "Image": IMAGE_ID, "Config": config, "State": state,
                     "HostConfig": {"NetworkMode": "bridge", "PortBindings": ports},
                     "NetworkSettings": {"Ports": ports, "Networks": {"bridge": network}}})

    def start(self, container_id: str) -> None:
        # Bubblewrap dies with the thread that started it.
        started = threading.Event()
        in_background(lambda: (CONTAINERS[container_id][0].start(), started.set(), threading.Event().wait()))
        self.answer(status=204 if started.wait(30) else 500)

    def remove(self, container_id: str) -> None:
        CONTAINERS[container_id][0].remove()
        self.answer(status=204)

    def copy(self, container_id: str) -> None:
        with tarfile.open(fileobj=io.BytesIO(self.body)) as archive:
            for entry in filter(tarfile.TarInfo.isfile, archive):
                path = os.path.join(self.query["path"], entry.name.lstrip("/"))
                CONTAINERS[container_id][0].copy(path, archive.extractfile(entry).read(), entry.mode)
        self.answer()

    def logs(self, container_id: str) -> None:
        container, sent = CONTAINERS[container_id][0], [0, 0]
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        while True:
            is_last = self.query.get("follow", "0").lower() in ("0", "false") or container.exit_status() is not None
            for stream, text in enumerate(container.logs()):
                lines = re.findall(r".*\n", text)
                for chunk in (frame(stream + 1, line.encode()) for line in lines[sent[stream]:]):
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))
                sent[stream] = len(lines)
            if is_last:
                return self.wfile.write(b"0\r\n\r\n")
            time.sleep(0.02)

    def create_exec(self, container_id: str) -> None:
        exec_id = uuid.uuid4().hex
        EXECS[exec_id] = CONTAINERS[container_id][0].attempt(json.loads(self.body)["Cmd"])
        self.answer({"Id": exec_id}, 201)

    def start_exec(self, exec_id: str) -> None:
        self.answer(frame(1, EXECS[exec_id].stdout.encode()) + frame(2, EXECS[exec_id].stderr.encode()))


ENGINE = {"ServerVersion": "25.0.0", "Version": "25.0.0", "ApiVersion": API_VERSION, "OSType": "linux", "Os": "linux", "MemTotal": 2**30,
          "OperatingSystem": "folders", "IndexServerAddress": "", "Labels": [], "Runtimes": {}, "Components": []}
ROUTES = [
    ("(?:GET|HEAD) /_ping", lambda routes: routes.answer()),
    ("GET /(?:info|version)", lambda routes: routes.answer(ENGINE)),
    ("GET /images/json", lambda routes: routes.answer([{"Id": IMAGE_ID, "RepoTags": [IMAGE], "Created": 0}])),
    (f"GET /images/(?:{IMAGE}|{IMAGE_ID})/json",
     lambda routes: routes.answer({"Id": IMAGE_ID, "RepoTags": [IMAGE], "Created": LONG_AGO, "Config": {}})),
    ("GET /(?:containers/json|networks)", lambda routes: routes.answer([])),
    ("POST /(?:containers|networks|volumes|images)/prune", lambda routes: routes.answer({})),
    ("POST /containers/create", Routes.create),
    (r"GET /containers/(\w+)/json", Routes.inspect),
    (r"POST /containers/(\w+)/start", Routes.start),
    (r"POST /containers/(\w+)/(?:kill|stop)", Routes.remove),
    (r"DELETE /containers/(\w+)", Routes.remove),
    (r"PUT /containers/(\w+)/archive", Routes.copy),
    (r"GET /containers/(\w+)/logs", Routes.logs),
    (r"POST /containers/(\w+)/exec", Routes.create_exec),
    (r"POST /exec/(\w+)/start", Routes.start_exec),
    (r"GET /exec/(\w+)/json", lambda routes, exec_id: routes.answer({"Running": False, "ExitCode": EXECS[exec_id].returncode})),
]

server = ThreadingHTTPServer(("127.0.0.1", 0), Routes)
in_background(server.serve_forever)
settings = {"DOCKER_HOST": f"tcp://127.0.0.1:{server.server_port}", "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
            "TESTCONTAINERS_CONNECTION_MODE": "docker_host", "TESTCONTAINERS_RYUK_DISABLED": "true", "TESTCONTAINERS_CHECKS_DISABLE": "true"}
# The modules look for other engines if one fails. They find no socket of a real one.
hidden = ["bwrap", "--dev-bind", "/", "/", "--tmpfs", "/run"]
status = subprocess.call([*hidden, *sys.argv[1:]], env={**os.environ, **settings})
if status != 0:
    for container in NETWORK.containers:
        print(f"--- {container.name} said", *"".join(container.logs()).splitlines()[-25:], sep="\n")
NETWORK.remove()
sys.exit(status)
