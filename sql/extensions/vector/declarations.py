"""The functions, operators, casts and aggregates that the extension makes.

Source: pgvector's README, "Reference".
"""

from __future__ import annotations

import operator
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.metrics import METRICS, VectorMetric
from sql.catalog.packaging.modules import Module
from sql.extensions.vector import bits, dense, methods, sparse
from sql.extensions.vector.dense import HALFVEC, VECTOR, DenseType
from sql.extensions.vector.elements import array_elements, check_dimensions
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Callable

MODULE: Final = Module("vector")
_SIGNS: Final = {
    "l2": "<->",
    "ip": "<#>",
    "cosine": "<=>",
    "l1": "<+>",
    "hamming": "<~>",
    "jaccard": "<%>",
}
_ARRAYS: Final = ("integer[]", "real[]", "double precision[]", "numeric[]")


def _distance(function: str, code: Callable[..., float], metric: VectorMetric) -> None:
    name, sign = metric.type, _SIGNS[metric.distance]
    MODULE.function(f"{function}({name}, {name}) RETURNS float8")(code)
    MODULE.operator(name, sign, name, function, f"COMMUTATOR = {sign}")
    METRICS[code] = metric


def _common(name: str, code: Any) -> None:
    """Declare what all three types have; ``code`` has their functions."""
    pair = f"({name}, {name}) RETURNS float8"
    for function, each, distance in (
        ("l2_distance", code.l2_distance, "l2"),
        (f"{name}_negative_inner_product", code.negative_inner_product, "ip"),
        ("cosine_distance", code.cosine_distance, "cosine"),
        ("l1_distance", code.l1_distance, "l1"),
    ):
        _distance(function, each, VectorMetric(name, distance, code.dimensions))
    MODULE.function(f"inner_product{pair}")(code.inner_product)
    MODULE.function(f"{name}_l2_squared_distance{pair}")(code.l2_squared_distance)
    norm = "vector_norm" if code is VECTOR else "l2_norm"
    MODULE.function(f"{norm}({name}) RETURNS float8")(code.norm)
    MODULE.function(f"l2_normalize({name}) RETURNS {name}")(code.normalize)
    MODULE.comparisons(name)
    _cast(name, name, name, "IMPLICIT", lambda value: value)
    for array in _ARRAYS:
        _cast(
            array,
            name,
            f"array_to_{name}",
            "ASSIGNMENT",
            lambda a: code.of_floats(array_elements(a)),
        )


def _cast(source: str, target: str, name: str, when: str, convert: Callable[[Any], Any]) -> None:
    modifier = MODULE.types[target].modifier if target in MODULE.types else None

    def cast(value: Any, typmod: int, _is_explicit: object) -> Any:
        return modifier.apply(convert(value), typmod) if modifier else convert(value)

    function = f"{name}({source}, integer, boolean)"
    MODULE.function(f"{function} RETURNS {target}")(cast)
    MODULE.script.append(f"CREATE CAST ({source} AS {target}) WITH FUNCTION {function} AS {when}")


def _dense(kind: DenseType) -> None:
    name = kind.name
    _common(name, kind)
    functions: dict[str, Callable[..., Any]] = {
        f"vector_dims({name}) RETURNS integer": kind.dimensions,
        f"binary_quantize({name}) RETURNS bit": kind.binary_quantize,
        f"subvector({name}, int, int) RETURNS {name}": kind.subvector,
        f"{name}_spherical_distance({name}, {name}) RETURNS float8": kind.spherical_distance,
        f"{name}_accum(float8[], {name}) RETURNS float8[]": kind.accumulate,
        f"{name}_avg(float8[]) RETURNS {name}": kind.average,
        f"{name}_combine(float8[], float8[]) RETURNS float8[]": dense.combine,
    }
    for declaration, code in functions.items():
        MODULE.function(declaration)(code)
    for sign, word, compute in (
        ("+", "add", kind.elementwise(operator.add)),
        ("-", "sub", kind.elementwise(operator.sub)),
        ("*", "mul", kind.elementwise(operator.mul)),
        ("||", "concat", kind.concat),
    ):
        MODULE.function(f"{name}_{word}({name}, {name}) RETURNS {name}")(compute)
        more = f"COMMUTATOR = {sign}" if sign in "+*" else ""
        MODULE.operator(name, sign, name, f"{name}_{word}", more)
    MODULE.script += (
        f"CREATE AGGREGATE avg({name}) (SFUNC = {name}_accum, STYPE = float8[], INITCOND = '{{0}}',"
        f" FINALFUNC = {name}_avg, COMBINEFUNC = {name}_combine, PARALLEL = SAFE)",
        f"CREATE AGGREGATE sum({name}) (SFUNC = {name}_add, STYPE = {name},"
        f" COMBINEFUNC = {name}_add, PARALLEL = SAFE)",
    )

    def of_sparse(value: bytes) -> bytes:
        check_dimensions(sparse.dimensions(value), name, dense.DIMENSIONS_MAX)
        return kind.of_floats(sparse.floats(value))

    def to_array(value: bytes) -> ArrayValue:
        return ArrayValue(tuple(kind.floats(value).tolist()))

    other, when = (HALFVEC, "IMPLICIT") if kind is VECTOR else (VECTOR, "ASSIGNMENT")
    _cast(name, "real[]", f"{name}_to_float4", when, to_array)
    for target, convert, how in (
        (other.name, other.of_floats, when),
        (sparse.NAME, sparse.of_floats, "IMPLICIT"),
    ):
        _cast(name, target, f"{name}_to_{target}", how, _composed(convert, kind.floats))
    _cast(sparse.NAME, name, f"sparsevec_to_{name}", "ASSIGNMENT", of_sparse)


def _composed(outer: Callable[[Any], Any], inner: Callable[[Any], Any]) -> Callable[[Any], Any]:
    return lambda value: outer(inner(value))


MODULE.types.update(vector=VECTOR.methods, halfvec=HALFVEC.methods, sparsevec=sparse.METHODS)
_dense(VECTOR)
_dense(HALFVEC)
_common(sparse.NAME, sparse)
_distance("hamming_distance", bits.hamming_distance, VectorMetric("bit", "hamming", len))
_distance("jaccard_distance", bits.jaccard_distance, VectorMetric("bit", "jaccard", len))
MODULE.access_methods += methods.ACCESS_METHODS
MODULE.operator_classes += methods.CLASSES
