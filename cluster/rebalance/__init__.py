"""Rebalancing: which vshards should move to another data group.

``plan`` turns the measured load of vshards (``VshardLoad``) into a ``Plan`` of moves, with a reason
for each decision. ``homes`` does its work for homes and tenants, ``free_space`` says which groups
must shed rows and which may take some, and ``spread`` gives vshards to new groups. All are pure and
deterministic: ``nodedb`` measures, and carries out the moves.
"""
