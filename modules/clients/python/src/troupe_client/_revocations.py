"""Revocations: the certificates that the file ca.crl of a client revokes (RFC 5280).

OpenSSL's own check demands a current list from each authority, and so would lock a client out while
an authority is replaced, or once a list is old. As in the C++ client, the file is trusted like the
ca.crt beside it, and only the issuers and numbers in it count.
"""

from __future__ import annotations

import base64
import re
import ssl
from pathlib import Path
from typing import FrozenSet, Iterator, List, NamedTuple, Tuple, Union

_INTEGER, _SEQUENCE, _VERSION = 0x02, 0x30, 0xA0  # Tags of DER.
_PEM = re.compile(rb"-----BEGIN X509 CRL-----(.*?)-----END X509 CRL-----", re.DOTALL)

Serial = Tuple[bytes, bytes]  # The issuer of a certificate, and its number.
Tls = Union[ssl.SSLSocket, ssl.SSLObject]


class Revocations:
    """Raises ValueError if the file is damaged. Without the file, nothing is revoked."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._content = b""
        self._revoked: FrozenSet[Serial] = frozenset()
        try:
            self._read()
        except FileNotFoundError:
            pass
        except ValueError:
            raise ValueError(f"certs: {path} has no revocation list, or a damaged one") from None

    def check(self, tls: Tls) -> None:
        """Reads the file again, and raises SSLError if it revokes the peer of this connection."""
        try:
            self._read()
        except (OSError, ValueError):
            pass  # The file may be half copied. The revocations so far stay in force.
        if self._revoked and any(_serial_of(one) in self._revoked for one in _chain_of(tls)):
            raise ssl.SSLError(ssl.SSL_ERROR_SSL, "the certificate of the node is revoked by ca.crl")

    def _read(self) -> None:
        content = self._path.read_bytes()
        if content and content == self._content:
            return
        lists = [base64.b64decode(text) for text in _PEM.findall(content)] or [content]
        if content.count(b"-----BEGIN X509 CRL-----") > len(lists):
            raise ValueError("the last list is cut off")
        # An older file takes no revocation back.
        self._revoked |= {serial for one in lists for serial in _revoked_by(one)}
        self._content = content


class _Item(NamedTuple):
    tag: int
    content: bytes


def _items_in(der: bytes) -> List[_Item]:
    items = []
    at = 0
    while at < len(der):
        if at + 2 > len(der):
            raise ValueError("an item is cut off")
        tag, size = der[at], der[at + 1]
        at += 2
        if size >= 0x80:  # The size follows, in so many bytes.
            end = at + size - 0x80
            size, at = int.from_bytes(der[at:end], "big"), end
        if at + size > len(der):
            raise ValueError("an item is cut off")
        items.append(_Item(tag, der[at:at + size]))
        at += size
    return items


def _signed_fields(der: bytes) -> List[_Item]:
    """Returns the fields of a certificate or a list."""
    (whole,) = _items_in(der)
    signed, _algorithm, _signature = _items_in(whole.content)
    return _items_in(signed.content)


def _revoked_by(der: bytes) -> Iterator[Serial]:
    fields = [one for one in _signed_fields(der) if one.tag != _INTEGER]  # Without the version.
    _algorithm, issuer, *rest = fields
    for entries in rest:
        if entries.tag == _SEQUENCE:  # The other fields are dates and extensions.
            for entry in _items_in(entries.content):
                number, *_ = _items_in(entry.content)
                yield issuer.content, number.content


def _serial_of(der: bytes) -> Serial:
    number, _algorithm, issuer, *_ = (one for one in _signed_fields(der) if one.tag != _VERSION)
    return issuer.content, number.content


def _chain_of(tls: Tls) -> List[bytes]:
    """Returns the peer's certificate and, from Python 3.10 on, those of its issuers."""
    if hasattr(tls, "get_verified_chain"):  # Public from Python 3.13 on.
        return list(tls.get_verified_chain())
    inner = getattr(tls, "_sslobj", None)
    if inner is not None and hasattr(inner, "get_verified_chain"):
        return [ssl.PEM_cert_to_DER_cert(one.public_bytes()) for one in inner.get_verified_chain()]
    return [tls.getpeercert(binary_form=True) or b""]
