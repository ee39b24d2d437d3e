"""The two kinds of store as their administrator sees them: a folder, and a bucket of a SeaweedFS on the loopback address."""

import contextlib
import glob
import json
import re
import shutil
import subprocess
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

from free_ports import free_ports
from named_tests import Skipped
from waiting import PATIENCE_S, until

SECRET = "only-for-this-test"
# Requests without a signature are the administrator's. Brokers cannot create a bucket, which a write would do otherwise.
RIGHTS = {"anonymous": ["Admin", "Read", "Write", "List"], "writer": ["Read", "Write", "List"], "reader": ["Read", "List"]}
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))

# No marker is as long, and every segment is longer.
MARKER_BYTES = 99
MANIFEST_MAGIC = b"OTLM"


class Folder:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.settings = {"ottla.remote.storage.url": f"file://{path}"}

    def keys(self, suffix: str = ".segment") -> list[str]:
        # Unlike pathlib's, this glob bears folders that vanish meanwhile.
        return sorted(glob.glob(f"*/*/*/*{suffix}", root_dir=self.path))

    def has_uploaded_parts(self) -> bool:
        """Of segments. A broker that is killed may leave an upload without parts, or that of its marker or of a manifest."""
        for name in glob.glob(".uploads/*/part-size", root_dir=self.path):
            with contextlib.suppress(FileNotFoundError):
                size = self.path / name
                if int(size.read_text() or 0) > MARKER_BYTES and not MANIFEST_MAGIC.startswith(size.with_name("data").read_bytes()[:4]):
                    return True
        return False

    def get(self, key: str) -> bytes:
        return (self.path / key).read_bytes()

    def put(self, key: str, content: bytes) -> None:
        (self.path / key).write_bytes(content)

    def delete(self, key: str) -> None:
        (self.path / key).unlink()

    @contextlib.contextmanager
    def gone(self):
        """As a mount that has vanished: an empty folder stays."""
        away = self.path.rename(self.path.with_name("away"))
        self.path.mkdir()
        yield
        assert not list(self.path.iterdir()), "a broker has written into the mount point"
        away.rename(self.path)


class Bucket:
    def __init__(self, endpoint: str, name: str, folder: Path) -> None:
        self.endpoint, self.name, self.keys_file = endpoint, name, folder / f"{name}.credentials"
        self.settings = {
            "ottla.remote.storage.url": f"s3://{name}/some/prefix",
            "ottla.remote.storage.s3.endpoint": endpoint,
            "ottla.remote.storage.s3.credentials.file": self.keys_file,
        }
        self.give_keys("writer")

    def give_keys(self, user: str, secret: str = SECRET) -> None:
        new = self.keys_file.with_suffix(".new")
        new.write_text(f"[default]\naws_access_key_id={user}\naws_secret_access_key={secret}\n")
        new.rename(self.keys_file)

    def request(self, method: str, path: str = "", content: bytes | None = None) -> bytes:
        request = urllib.request.Request(f"{self.endpoint}/{self.name}{path}", content, {"content-type": "application/octet-stream"}, method=method)
        with DIRECT.open(request, timeout=PATIENCE_S) as response:
            return response.read()

    def keys(self, suffix: str = ".segment") -> list[str]:
        page = ElementTree.fromstring(self.request("GET", "?list-type=2"))
        assert page.findtext("{*}IsTruncated") == "false"
        return sorted(key.text for key in page.findall("{*}Contents/{*}Key") if key.text.endswith(suffix))

    def has_uploaded_parts(self) -> bool:
        uploads = ElementTree.fromstring(self.request("GET", "?uploads")).findall("{*}Upload")
        uploads = [it for it in uploads if not re.search("/(owners|manifests)/", it.findtext("{*}Key", ""))]
        return any(b"<Part>" in self.request("GET", f"/{it.findtext('{*}Key')}?uploadId={it.findtext('{*}UploadId')}") for it in uploads)

    def get(self, key: str) -> bytes:
        return self.request("GET", f"/{key}")

    def put(self, key: str, content: bytes) -> None:
        self.request("PUT", f"/{key}", content)

    def delete(self, key: str) -> None:
        self.request("DELETE", f"/{key}")

    @contextlib.contextmanager
    def read_only(self):
        self.give_keys("reader")
        yield
        self.give_keys("writer")

    @contextlib.contextmanager
    def gone(self):
        """The bucket is deleted, and later restored from a backup."""
        backup = {key: self.get(key) for key in self.keys()}
        self.request("DELETE")
        yield
        with self.read_only():
            self.request("PUT")
            for key, content in backup.items():
                self.put(key, content)


class S3Server:
    """SeaweedFS. It stores nothing in its first 15 s, so start it early."""

    def __init__(self, folder: Path) -> None:
        self.log, self.process = folder / "weed.log", None
        if not shutil.which("weed"):
            return
        keys = lambda user: [] if user == "anonymous" else [{"accessKey": user, "secretKey": SECRET}]
        users = [{"name": user, "actions": actions, "credentials": keys(user)} for user, actions in RIGHTS.items()]
        (folder / "users.json").write_text(json.dumps({"identities": users}))
        names = [f"{part}.port{kind}" for part in ("s3", "filer", "master", "volume") for kind in ("", ".grpc")]
        self.ports = dict(zip(names, free_ports(len(names))))
        self.endpoint = f"http://127.0.0.1:{self.ports['s3.port']}"
        options = self.ports | {
            "dir": folder,
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "master.telemetry": "false",
            "master.peers": "none",
            "volume.max": 64,
            "s3": "true",
            "s3.config": folder / "users.json",
            "s3.port.iceberg": 0,
            "s3.localSocket": folder / "s3.sock",
            "filer.localSocket": folder / "filer.sock",
        }
        with self.log.open("w") as log:
            self.process = subprocess.Popen(["weed", "server", *(f"-{name}={value}" for name, value in options.items())], stdout=log, stderr=log, cwd=folder)

    def bucket(self, name: str, folder: Path) -> Bucket:
        """A new bucket that takes objects."""
        if not self.process:
            raise Skipped("no S3 server: SeaweedFS (weed) is not on this machine, and micromamba could not fetch it")
        bucket = Bucket(self.endpoint, name, folder)

        def takes_objects() -> bool:
            assert self.process.poll() is None, f"SeaweedFS has ended: {self.log.read_text()[-3000:]}"
            with contextlib.suppress(OSError):
                # It creates the bucket. A smaller object would not need a volume.
                bucket.put("probe", bytes(1 << 20))
                bucket.delete("probe")
                return True

        until("SeaweedFS to take objects", takes_objects)
        return bucket

    def __enter__(self) -> "S3Server":
        return self

    def __exit__(self, *_) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            # It makes these there, whatever its options say.
            for name, port in self.ports.items():
                Path(f"/tmp/seaweedfs-{name.split('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)
