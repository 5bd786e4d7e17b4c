"""Certificates and keys for TLS between nodes, and towards clients.

``files`` creates and lists the authority and the certificates of nodes and clients. ``rotation``
replaces an authority in three steps, between which nodes and clients reload their files.
``client_tls`` reads the certificate and key that a node shows to its clients, always as a pair.
"""

from nodedb.runtime.certificates.files import (
    CA_DAYS,
    LEAF_DAYS,
    SECRET_BYTES_MIN,
    ListedCertificate,
    create_ca,
    create_client,
    create_node,
    create_secret,
    key_file_problem,
    list_certificates,
    read_secret,
)
from nodedb.runtime.errors import CertificateError

__all__ = [
    "CA_DAYS",
    "LEAF_DAYS",
    "SECRET_BYTES_MIN",
    "CertificateError",
    "ListedCertificate",
    "create_ca",
    "create_client",
    "create_node",
    "create_secret",
    "key_file_problem",
    "list_certificates",
    "read_secret",
]
