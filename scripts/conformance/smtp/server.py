"""An SMTP server for the comparison with Kinto (aiosmtpd): it appends what it takes to a file, one
JSON object a line. All other tests use Mailpit, which does not show the recipients of an envelope.

    server.py --port N --out FILE
"""

import argparse
import email
import email.policy
import json
import re
import signal

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import SMTP


class Strict(SMTP):
    """Demands the angle brackets of RFC 5321, 4.1.2."""

    async def smtp_MAIL(self, arg):
        await self.checked(super().smtp_MAIL, arg)

    async def smtp_RCPT(self, arg):
        await self.checked(super().smtp_RCPT, arg)

    async def checked(self, command, arg):
        if re.match(r"(FROM|TO):<[^<> ]+>( |$)", arg or "", re.IGNORECASE):
            await command(arg)
        else:
            await self.push("501 an address needs angle brackets")


class Handler:
    def __init__(self, out):
        self.out = open(out, "ab", buffering=0)

    async def handle_DATA(self, server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        line = {
            "from": envelope.mail_from,
            "to": envelope.rcpt_tos,
            "headers": [[k, str(v)] for k, v in message.items()],
            "body": message.get_content(),
        }
        self.out.write(json.dumps(line).encode() + b"\n")
        return "250 taken"


class StrictController(Controller):
    def factory(self):
        return Strict(self.handler, **self.SMTP_kwargs)


def main():
    p = argparse.ArgumentParser()
    p.add_argument("--port", type=int, required=True)
    p.add_argument("--out", required=True)
    a = p.parse_args()
    controller = StrictController(Handler(a.out), hostname="127.0.0.1", port=a.port)
    controller.start()
    signal.sigwait([signal.SIGTERM, signal.SIGINT])
    controller.stop()


main()
