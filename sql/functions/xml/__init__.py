"""SQL/XML: values made of others, XPath, and tables mapped to documents.

Limits and differences: xml

* No DTD and no external entity is ever read. A document that uses such an entity can be stored, but
  XPath refuses it (2200M).
* Elements nest 256 deep at most, a text has at most 10 MB, and entities may expand to about five
  times the document, or 1 MB.
* A path that may take long runs in a process of its own, where it can be cancelled. Its result has
  at most 256 MiB.
* XPath sees internal entities replaced.
* Details of errors are libxml2's words without the line of the source; its warnings are not shown.
* A volatile DEFAULT in ``XMLTABLE`` is refused (0A000).
"""
