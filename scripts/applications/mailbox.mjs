// An SMTP server for tests that follow the links in mails.
import { once } from "node:events";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { until } from "../harness/until.mjs";

/** The commands that a strict server takes (RFC 5321, 4.1.1). */
const allowed = /^(EHLO ([\w-]+(\.[\w-]+)+|\[[\d.]+\])|(MAIL FROM|RCPT TO):<[^<> ]+>|DATA|RSET|QUIT|\.)$/;

const unquote = (text) =>
  text.replaceAll("=\n", "").replace(/=([0-9A-F]{2})/g, (_, hex) => Buffer.from(hex, "hex"));

export async function mailbox(world) {
  const mails = [];
  const server = createServer((socket) => {
    let mail = null;
    socket.on("error", () => {}).write("220 ready\r\n"); // senders are killed
    createInterface({ input: socket, crlfDelay: Infinity }).on("error", () => {}).on("line", (line) => {
      if (mail !== null && line !== ".") return (mail += `${line}\n`);
      if (!allowed.test(line)) return socket.write("501 syntax error\r\n");
      if (mail) mails.push(unquote(mail));
      mail = line === "DATA" ? "" : null;
      socket.write(`${{ DATA: 354, QUIT: 221 }[line] ?? 250} ok\r\n`);
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  world.after(() => server.close());
  return {
    settings: { "mail.host": "127.0.0.1", "mail.port": server.address().port },
    /** Waits for a mail to this address, and returns its link. */
    link: (address, purpose) =>
      until(`${address} has a link to ${purpose}`, () =>
        mails.filter((mail) => mail.includes(address)).join().match(`http\\S+#quinto=${purpose}:\\S+`)?.[0]),
  };
}
