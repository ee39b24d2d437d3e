"""What the tests' clients do, and the files that they sign in with."""

import subprocess
import tempfile
from pathlib import Path

from container import Container

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
STORE_PASSWORD = "store-secret"


def produce(client: Container, server: str, config: str = "") -> None:
    client.exec(f"kafka-console-producer --bootstrap-server {server} --topic orders {config and '--producer.config ' + config}", "one\ntwo\n")


def consume(client: Container, server: str, config: str = "") -> None:
    read = client.exec(
        f"kafka-console-consumer --bootstrap-server {server} --topic orders --group readers --from-beginning --max-messages 2 "
        f"--timeout-ms 30000 {config and '--consumer.config ' + config}"
    )
    assert sorted(read.split()) == ["one", "two"], read


def round_trip(client: Container, server: str, config: str = "") -> None:
    """A new group reads what was written to a new topic."""
    produce(client, server, config)
    consume(client, server, config)


def sign_in(user: str, password: str, mechanism: str = "PLAIN", protocol: str = "SASL_PLAINTEXT") -> str:
    module = PLAIN if mechanism == "PLAIN" else SCRAM
    return f'security.protocol={protocol}\nsasl.mechanism={mechanism}\nsasl.jaas.config={module} required username="{user}" password="{password}";\n'


def certificate(host: str) -> tuple[bytes, bytes]:
    """A key store in PKCS #12 for a host, and the certificate in PEM that its clients trust."""
    with tempfile.TemporaryDirectory() as folder:
        for command in (
            f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN={host} -addext subjectAltName=DNS:{host} "
            "-addext basicConstraints=critical,CA:FALSE -keyout key.pem -out certificate.pem",
            f"pkcs12 -export -inkey key.pem -in certificate.pem -passout pass:{STORE_PASSWORD} -out store.p12",
        ):
            subprocess.run(["openssl", *command.split()], cwd=folder, check=True, capture_output=True)
        return Path(folder, "store.p12").read_bytes(), Path(folder, "certificate.pem").read_bytes()


TRUST = "ssl.truststore.type=PEM\nssl.truststore.location=/tmp/trusted.pem\n"
