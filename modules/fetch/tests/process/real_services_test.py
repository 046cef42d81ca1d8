#!/usr/bin/env python3
"""real_services_test.py FETCHER: lets libcurl meet servers and proxies on loopback."""

import gzip
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest

FETCHER = sys.argv.pop(1)


def answer(body=b"ok", status=b"200 OK", more=b""):
    return b"HTTP/1.1 %s\r\n%sContent-Length: %d\r\n\r\n%s" % (status, more, len(body), body)


class Server:
    """Gives the answers in turn, and repeats the last. None hangs up."""

    def __init__(self, *answers, tls=None):
        self.answers, self.tls, self.heads = list(answers), tls, []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            peer = self.listener.accept()[0]
            threading.Thread(target=self.serve, args=(peer,), daemon=True).start()

    def serve(self, peer):
        try:
            with self.tls.wrap_socket(peer, server_side=True) if self.tls else peer as stream:
                while head := stream.recv(65536).decode():
                    self.heads.append(head)
                    reply = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
                    if reply is None:
                        return
                    stream.sendall(reply)
        except OSError:
            pass


def fetch(*words, **environment):
    own = {name: value for name, value in os.environ.items() if "proxy" not in name.lower()}
    done = subprocess.run(
        [FETCHER, *words], env={**own, **environment}, stdout=subprocess.PIPE, text=True, check=True
    )
    return done.stdout.splitlines()


class RealServices(unittest.TestCase):
    def test_a_target_arrives_byte_for_byte_also_through_a_proxy(self):
        targets = """/a?name=my%20file.pdf /a?sig=ab%2Bc%2Fd%3D /group%2Fproject/x /bucket//key /a?
            /bucket/key?uploads /m:predict /a?filter[a]={1,2}|+ /%c3%A4%7e?x=%c3%A4 /a?q=100%
            /a/./../b/ /ann@example.com?to=a@b""".split()
        server = Server(answer())
        fetch(*(server.url + target for target in targets))
        fetch(*("http://pay.test" + target for target in targets), http_proxy=server.url)
        sent = [head.split()[1] for head in server.heads]
        self.assertEqual(sent[: len(targets)], targets)
        # Some versions of libcurl give a proxy no empty query.
        proxied = [target.removesuffix("?") for target in sent[len(targets):]]
        self.assertEqual(proxied, ["http://pay.test" + one.removesuffix("?") for one in targets])

    def test_a_partner_has_the_last_word_about_its_proxy(self):
        server, proxy = Server(answer(b"direct")), Server(answer(b"proxied"))
        self.assertEqual(fetch("proxy=", server.url, http_proxy=proxy.url), ["200 direct"])
        self.assertEqual(fetch(server.url, http_proxy=proxy.url, no_proxy="*"), ["200 direct"])
        self.assertEqual(fetch(f"proxy={proxy.url}", server.url, no_proxy="*"), ["200 proxied"])

    def test_libcurl_adds_no_header_but_the_length_and_the_encodings(self):
        server = Server(answer())
        fetch("method=PUT", "header=X-Empty", server.url)
        names = [line.split(":")[0] for line in server.heads[0].split("\r\n")[1:] if line]
        expected = "Accept Accept-Encoding Content-Length Content-Type Host User-Agent X-Empty"
        self.assertEqual(sorted(names), expected.split())

    def test_an_answer_is_decompressed_within_its_limit(self):
        packed = b"Content-Encoding: gzip\r\n"
        bomb = answer(gzip.compress(bytes(9 << 20)), more=packed)
        server = Server(answer(gzip.compress(b"ok"), more=packed), bomb)
        small, large = fetch(server.url, server.url)
        self.assertEqual(small, "200 ok")
        self.assertIn("the answer has more than 8388608 bytes", large)
        self.assertIn("1000 headers", fetch(Server(answer(more=b"A: b\r\n" * 2000)).url)[0])

    def test_a_redirect_is_returned(self):
        server = Server(answer(b"", b"302 Found", b"Location: /other\r\n"))
        self.assertEqual((fetch(server.url), len(server.heads)), (["302 "], 1))

    def test_a_connection_that_breaks_repeats_only_what_may_be_retried(self):
        server = Server(answer(), None, answer())
        lines = fetch("body=x", server.url, server.url)
        self.assertEqual((lines[0], len(server.heads)), ("200 ok", 2))
        self.assertIn(server.url + ": ", lines[1])
        server = Server(answer(), None, answer(b"", b"409 Conflict"), answer(b"paid"))
        self.assertEqual(fetch("retry=", "body=x", server.url, server.url), ["200 ok", "200 paid"])

    def test_both_sides_show_certificates_and_one_may_name_an_address(self):
        with tempfile.TemporaryDirectory() as folder:
            pem = folder + "/both.pem"
            command = """openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
                -subj /CN=pay -addext subjectAltName=IP:127.0.0.1""".split()
            subprocess.run([*command, "-keyout", pem, "-out", pem], check=True, capture_output=True)
            tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pem)
            tls.load_cert_chain(pem)
            tls.verify_mode = ssl.CERT_REQUIRED
            server, own = Server(answer(), tls=tls), f"certificate={pem}"
            self.assertEqual(fetch(own, server.url, SSL_CERT_FILE=pem), ["200 ok"])
            self.assertIn("certificate", fetch(own, server.url)[0])
            by_name = server.url.replace("127.0.0.1", "localhost")
            self.assertIn("certificate", fetch(own, by_name, SSL_CERT_FILE=pem)[0])
            fetch(server.url, SSL_CERT_FILE=pem)
            self.assertEqual(len(server.heads), 1)


if __name__ == "__main__":
    unittest.main()
