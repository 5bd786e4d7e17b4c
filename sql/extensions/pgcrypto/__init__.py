"""pgcrypto: digests, password hashes, ciphers and OpenPGP messages.

Source: PostgreSQL docs, "pgcrypto".

Limits and differences: pgcrypto

* Hashes and messages made by PostgreSQL are read here, and the other way round.
* bcrypt with a cost above 7 is computed by a helper process, so other sessions run meanwhile, and a
  cancel request or ``statement_timeout`` ends it. A node's process keeps up to 32 helpers, each
  until it has been idle for 30 seconds; further calls wait.
* As in PostgreSQL, a salt that begins with ``$2b$`` or ``$2y$`` is taken for a DES salt: change
  such hashes of other programs to ``$2a$``. Keys and passwords written as literals are part of the
  statement's text, which logs and ``pg_stat_activity`` show. Send them as parameters.
* Blowfish, CAST5 and DES work without OpenSSL's legacy provider being configured.
* The option ``debug`` is accepted and reports nothing.
* A message for several public keys is decrypted by any of them. PostgreSQL refuses it.
* What a compressed message unpacks to counts against ``query_memory_limit``.
* ``des`` and ``xdes`` hashes and Elgamal are computed in Python: much slower, and not in constant
  time.
"""

from sql.extensions.pgcrypto.functions import MODULE

__all__ = ["MODULE"]
