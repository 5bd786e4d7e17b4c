"""Vector graphs in worker processes, which propose the nearest rows (ADR 0068).

``graphs.VectorGraphs`` builds a ``Graph`` when a search is worth one, and drops it with its index
or when memory is short. A graph only proposes keys: ``search.GraphSearch`` reads the rows from the
statement's snapshot, so a search never returns a row that its transaction cannot see.
"""
