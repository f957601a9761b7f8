"""A stand-in for Autograph, with a chain of certificates as Mozilla's clients check it. mohawk checks
each request."""

import base64
import datetime
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import mohawk
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

PEM = serialization.Encoding.PEM


def certificate(name, key, issuer, issuer_key, *extensions):
    now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
    names = [x509.Name.from_rfc4514_string(f"CN={one}") for one in (issuer, name)]
    builder = x509.CertificateBuilder(*names, key.public_key(), x509.random_serial_number()).not_valid_before(now - day).not_valid_after(now + day)
    for extension in extensions:
        builder = builder.add_extension(extension, critical=False)
    return builder.sign(issuer_key, hashes.SHA384())


class Autograph(ThreadingHTTPServer):
    """It serves until the program ends. It knows some HAWK ids and one key, and takes a nonce once."""

    def __init__(self, *hawk_ids, secret="secret"):
        super().__init__(("127.0.0.1", 0), Handler)
        self.secret, self.url = secret, f"http://127.0.0.1:{self.server_port}"
        self.users, self.nonces = {who: {"id": who, "key": secret, "algorithm": "sha256"} for who in hawk_ids}, set()
        self.key, root_key = (ec.generate_private_key(ec.SECP384R1()) for _ in range(2))
        signs_certificates = x509.KeyUsage(*[False] * 5, True, True, False, False)
        root = certificate("root", root_key, "root", root_key, x509.BasicConstraints(True, None), signs_certificates)
        leaf = certificate("remote-settings.content-signature.mozilla.org", self.key, "root", root_key,
                           x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.CODE_SIGNING]))
        self.chain, self.root_hash = leaf.public_bytes(PEM) + root.public_bytes(PEM), root.fingerprint(hashes.SHA256())
        self.private_pem = self.key.private_bytes(PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption())
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def seen(self, _, nonce, __):
        return nonce in self.nonces or self.nonces.add(nonce)

    def sign(self, asked):
        if [one["keyid"] for one in asked] != ["remote-settings"]:
            raise LookupError("no such key")
        der = self.key.sign(b"Content-Signature:\0" + base64.b64decode(asked[0]["input"], validate=True), ec.ECDSA(hashes.SHA384()))
        signature = base64.urlsafe_b64encode(b"".join(n.to_bytes(48) for n in utils.decode_dss_signature(der))).decode()
        return [{"ref": "1", "mode": "p384ecdsa", "signer_id": asked[0]["keyid"], "signature": signature, "x5u": self.url}]

    def handle_error(self, *_):
        """A request that fails gets no answer, and nodes are killed in the middle of theirs."""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(200, self.server.chain)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        mohawk.Receiver(self.server.users.__getitem__, self.headers["Authorization"],
                        self.server.url + self.path, "POST", content=body, content_type=self.headers["Content-Type"], seen_nonce=self.server.seen)
        self.answer(201, json.dumps(self.server.sign(json.loads(body))).encode())

    def answer(self, status, body):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
