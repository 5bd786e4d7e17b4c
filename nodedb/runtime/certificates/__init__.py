"""Certificates and keys: making and listing them, and what clients are shown of them."""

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
