"""Certificates, tokens and passwords for nodes whose listeners are secured."""

import base64
import datetime
import ipaddress
import json
import pathlib
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
DAY = datetime.timedelta(days=1)


class Authority:
    """Signs certificates. Its own is in the file `path`."""

    def __init__(self, folder: pathlib.Path, name: str) -> None:
        self.folder = folder
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        self.key = ec.generate_private_key(ec.SECP256R1())
        usage = x509.KeyUsage(False, False, False, False, False, True, True, False, False)
        own = self._builder(self.name, self.key).add_extension(x509.BasicConstraints(True, None), critical=True)
        self.path = folder / f"{name}.pem"
        self.path.write_bytes(_pem(own.add_extension(usage, critical=True).sign(self.key, hashes.SHA256())))

    def issue(self, file_name: str, subject: str, hosts=(), days: int = 1) -> pathlib.Path:
        """A file with a key and its certificate, which has ended if `days` is negative."""
        key = ec.generate_private_key(ec.SECP256R1())
        builder = self._builder(x509.Name.from_rfc4514_string(subject), key, days)
        if hosts:
            names = [x509.IPAddress(ipaddress.ip_address(it)) if it[0].isdigit() else x509.DNSName(it) for it in hosts]
            builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
        private = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        path = self.folder / f"{file_name}.pem"
        path.write_bytes(private + _pem(builder.sign(self.key, hashes.SHA256())))
        return path

    def _builder(self, subject: x509.Name, key, days: int = 1) -> x509.CertificateBuilder:
        now = datetime.datetime.now(datetime.timezone.utc)
        return (
            x509.CertificateBuilder()
            .subject_name(subject)
            .issuer_name(self.name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - 30 * DAY)
            .not_valid_after(now + days * DAY)
            # Python's default context requires both.
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), critical=False)
        )


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.PEM)


class Issuer:
    """Signs bearer tokens. Its keys are in a file, as an identity provider serves them."""

    def __init__(self, keys_path: pathlib.Path, name: str, audience: str) -> None:
        self.keys_path, self.name, self.audience = keys_path, name, audience
        self.key = ec.generate_private_key(ec.SECP256R1())
        point = self.key.public_key().public_numbers()
        key = {"kty": "EC", "crv": "P-256", "kid": "first", "x": _base64(_number(point.x)), "y": _base64(_number(point.y))}
        keys_path.write_text(json.dumps({"keys": [key]}))

    def settings(self) -> dict:
        """For a node that takes its tokens."""
        return {
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{self.keys_path}",
            "sasl.oauthbearer.expected.issuer": self.name,
            "sasl.oauthbearer.expected.audience": self.audience,
        }

    def token(self, user: str, lasts_s: int = 300, **claims) -> tuple[str, int]:
        """A token, and the second in which it expires: what librdkafka asks for."""
        ends = int(time.time()) + lasts_s
        claims = {"sub": user, "iss": self.name, "aud": self.audience, "iat": ends - lasts_s, "exp": ends, **claims}
        parts = [{"alg": "ES256", "kid": "first"}, claims]
        signed = ".".join(_base64(json.dumps(part).encode()) for part in parts)
        numbers = decode_dss_signature(self.key.sign(signed.encode(), ec.ECDSA(hashes.SHA256())))
        return f"{signed}.{_base64(b''.join(map(_number, numbers)))}", ends


def _number(number: int) -> bytes:
    return number.to_bytes(32, "big")


def _base64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def plain_users(own: str, users: dict) -> str:
    """The login module of PLAIN: the users of a listener, and the one as whom nodes sign in."""
    known = " ".join(f'user_{name}="{password}"' for name, password in users.items())
    return f'{PLAIN_MODULE} required username="{own}" password="{users[own]}" {known};'


def stores(authority: Authority, index: int, host: str = "localhost") -> dict:
    """The certificate of a node, and the authority that it trusts."""
    return {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": authority.issue(f"node-{index + 1}", f"CN=node-{index + 1}", [host]),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": authority.path,
    }


def secure_listeners(node, authority: Authority, protocols: dict[str, str]) -> None:
    """Gives a node of `separate_cluster` what these listeners need, and nothing for others. Each has its own password."""
    names = ",".join(f"{name}:{protocol}" for name, protocol in protocols.items())
    node.configure({"listener.security.protocol.map": f"{names},PLAINTEXT:PLAINTEXT"})
    for name, protocol in protocols.items():
        own = stores(authority, node.id - 1, node.host) if "SSL" in protocol else {}
        if "SASL" in protocol:
            own |= {"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": plain_users("node", {"node": f"{name}-secret"})}
            node.configure({f"sasl.mechanism.{'controller' if name == 'CONTROLLER' else 'inter.broker'}.protocol": "PLAIN"})
        node.configure({f"listener.name.{name.lower()}.{key}": value for key, value in own.items()})
