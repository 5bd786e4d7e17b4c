"""Django queries with sub-queries, unions and windows."""

from collections.abc import Iterator

from django.contrib.postgres.expressions import ArraySubquery
from django.db.models import (
    Avg,
    Count,
    Exists,
    OuterRef,
    Q,
    Subquery,
    Sum,
    Window,
)
from django.db.models.functions import (
    Coalesce,
    JSONObject,
    Lag,
    Rank,
    RowNumber,
)

from bench.cliffs.orms.with_django.shop import (
    DAY,
    EMAIL,
    categories,
    customers,
    items,
    jobs,
    orders,
    products,
    reviews,
)

_ITS_ORDERS = orders.filter(customer=OuterRef("pk"))
_ITS_ITEMS = items.filter(order=OuterRef("pk"))
_ITS_REVIEWS = reviews.filter(product=OuterRef("pk"))
_ITS_CUSTOMER = customers.filter(pk=OuterRef("customer_id"))


def exists() -> Iterator[object]:
    yield customers.filter(Exists(_ITS_ORDERS.filter(number="N77")))
    yield customers.filter(Exists(_ITS_ORDERS.filter(status="pending")))
    yield customers.filter(Exists(_ITS_ORDERS.filter(placed_at__range=DAY))).count()
    yield customers.filter(Exists(_ITS_ORDERS), referrer_id=77)
    yield customers.filter(~Exists(_ITS_ORDERS), created_at__range=DAY)
    yield customers.filter(Exists(_ITS_ORDERS)).order_by("pk")[:10]
    yield customers.filter(Exists(_ITS_ORDERS.filter(products__sku="SKU-77")))
    yield customers.filter(Exists(_ITS_ORDERS.filter(Exists(_ITS_ITEMS.filter(product_id=77)))))
    yield customers.annotate(has_orders=Exists(_ITS_ORDERS)).order_by("-created_at")[:10]
    yield customers.annotate(used=Exists(_ITS_ORDERS.filter(coupon="SAVE7"))).filter(used=True)
    yield customers.filter(Q(is_active=False) | Exists(_ITS_ORDERS), referrer_id=77)
    yield orders.filter(Exists(_ITS_CUSTOMER.filter(email=EMAIL)))
    yield orders.filter(Exists(_ITS_ITEMS), Exists(_ITS_CUSTOMER.filter(referrer_id=77)))
    yield orders.select_related("customer").filter(Exists(_ITS_ITEMS.filter(product_id=77)))
    yield orders.filter(~Exists(jobs.filter(order=OuterRef("pk"))), status="pending")
    later = orders.filter(customer=OuterRef("customer"), placed_at__gt=OuterRef("placed_at"))
    yield orders.filter(~Exists(later), customer__referrer_id=77)
    yield products.filter(Exists(_ITS_REVIEWS.filter(customer__email=EMAIL)))
    yield products.filter(~Exists(_ITS_REVIEWS.filter(rating=1))).order_by("price")[:10]
    bought = items.filter(product=OuterRef("product"), order__customer=OuterRef("customer"))
    yield reviews.filter(product_id=77).annotate(is_verified=Exists(bought))


def subqueries() -> Iterator[object]:
    yield orders.filter(customer__in=customers.filter(referrer_id=77))
    yield orders.filter(customer=Subquery(customers.filter(email=EMAIL).values("pk")))
    yield orders.filter(customer__in=customers.order_by("created_at")[:3])
    yield orders.filter(pk__in=items.filter(product__sku="SKU-77").values("order"))
    yield orders.filter(Q(pk=5) | Q(customer=customers.filter(email=EMAIL).values("pk")[:1]))
    yield orders.filter(placed_at__gt=orders.filter(number="N7990").values("placed_at")[:1])
    yield orders.filter(customer_id=77).exclude(pk__in=jobs.filter(worker="w3").values("pk"))
    yield orders.annotate(email=Subquery(_ITS_CUSTOMER.values("email"))).filter(status="pending")
    yield items.filter(order__in=orders.filter(customer__in=customers.filter(email=EMAIL)))
    yield items.filter(
        order__in=orders.filter(coupon="SAVE7"), product__in=products.filter(stock__gt=5)
    )
    last = _ITS_ORDERS.order_by("-placed_at")
    yield customers.annotate(last=Subquery(last.values("number")[:1])).order_by("pk")[:20]
    yield customers.alias(last=Subquery(last.values("status")[:1])).filter(
        last="paid", country="C7"
    )
    spent = Subquery(_ITS_ORDERS.values("customer").annotate(spent=Sum("total")).values("spent"))
    yield customers.filter(referrer_id=77).annotate(spent=spent).order_by("-spent", "pk")
    count = Subquery(_ITS_REVIEWS.values("product").annotate(n=Count("*")).values("n"))
    yield products.filter(category_id=77).annotate(n=Coalesce(count, 0))
    shown = _ITS_REVIEWS.order_by("pk").values(
        json=JSONObject(rating="rating", by="customer__name")
    )
    yield products.filter(sku="SKU-77").annotate(shown=ArraySubquery(shown))
    alike = products.filter(category=OuterRef("category"))
    yield products.filter(
        pk=Subquery(alike.order_by("price").values("pk")[:1]), category__parent_id=77
    )
    mean = alike.values("category").annotate(mean=Avg("price")).values("mean")
    yield products.filter(tags__contains=["tag77"], price__gte=Subquery(mean))
    yield products.filter(category__in=categories.filter(Q(slug="cat-77") | Q(parent_id=77)))
    often = items.filter(order__customer_id=77).values("product").annotate(n=Sum("quantity"))
    yield products.filter(pk__in=often.filter(n__gt=2).values("product"))
    firsts = orders.filter(status="pending").order_by("customer_id", "pk").distinct("customer_id")
    yield items.filter(order__in=firsts.values("pk"))


def unions() -> Iterator[object]:
    own, pending = orders.filter(customer_id=77), orders.filter(status="pending")
    yield own.union(pending)
    yield own.union(pending, all=True).order_by("-placed_at")[:5]
    yield own.union(pending).count()
    yield own.union(pending).exists()
    yield own.intersection(orders.filter(placed_at__range=DAY))
    yield pending.difference(orders.filter(coupon="SAVE7"))
    yield own | pending
    yield items.filter(order__in=own.values("pk").union(pending.values("pk")))
    yield orders.order_by("pk")[:3].union(orders.order_by("-pk")[:3])
    yield (
        orders.values("placed_at")
        .union(customers.values("created_at"), all=True)
        .order_by("placed_at")[:10]
    )


def windows() -> Iterator[object]:
    place = Window(RowNumber(), partition_by="customer_id", order_by="-placed_at")
    yield orders.filter(customer_id=77).annotate(place=place)
    yield orders.filter(customer__referrer_id=77).annotate(place=place).filter(place=1)
    yield orders.filter(customer_id=77).annotate(so_far=Window(Sum("total"), order_by="placed_at"))
    yield orders.annotate(before=Window(Lag("total"), order_by="pk")).order_by("pk")[:10]
    yield orders.filter(status="pending").annotate(n=Window(Count("*"))).order_by("pk")[:5]
    yield products.annotate(rank=Window(Rank(), order_by="price")).filter(rank__lte=5)
    dearest = Window(Rank(), partition_by="category_id", order_by="-price")
    yield products.filter(category__parent_id=77).annotate(rank=dearest).filter(rank__lte=2)


TOPICS = exists, subqueries, unions, windows
