"""Django queries without sub-queries of their own."""

from collections.abc import Iterator
from datetime import timedelta

from django.contrib.postgres.aggregates import ArrayAgg, StringAgg
from django.core.paginator import Paginator
from django.db.models import (
    Avg,
    Count,
    F,
    FilteredRelation,
    Max,
    Min,
    Prefetch,
    Q,
    Sum,
    Value,
)
from django.db.models.fields.json import KT
from django.db.models.functions import (
    Lower,
    TruncDate,
    TruncMonth,
    Upper,
)

from bench.cliffs.orms.with_django.shop import (
    DAY,
    EMAIL,
    MORNING,
    categories,
    customers,
    items,
    jobs,
    orders,
    products,
    reviews,
)


def filters() -> Iterator[object]:
    yield customers.get(pk=77)
    yield customers.get(email=EMAIL)
    yield customers.filter(email__iexact=EMAIL.title())
    yield customers.filter(email__startswith="user77")
    yield customers.filter(email__in=[EMAIL, "user5@example.com"], is_active=True)
    yield customers.alias(lower=Lower("name")).filter(lower="name 77")
    yield customers.filter(country="C7", name__gte="Name 9")
    yield customers.filter(Q(email=EMAIL) | Q(referrer_id=77))
    yield customers.filter(Q(email__iexact=EMAIL) | Q(pk=5))
    yield customers.filter(created_at__range=DAY)
    yield customers.filter(name__icontains="me 777")
    yield orders.filter(status="pending").exists()
    yield orders.filter(coupon="SAVE7")
    yield orders.filter(coupon__in=["SAVE7", "SAVE8"], total__gt=50)
    yield orders.filter(customer_id=77, placed_at__year=2023)
    yield orders.filter(customer_id=77, placed_at__date__gte=MORNING.date())
    yield orders.filter(Q(customer_id=77, status="paid") | Q(customer_id=78, status="shipped"))
    yield orders.filter(Q(number="N77") | Q(coupon="SAVE7") | Q(status="pending"))
    yield orders.filter(placed_at__lt=Value(MORNING) - timedelta(days=62))
    yield orders.in_bulk(["N5", "N6"], field_name="number")
    yield products.filter(tags__contains=["tag77"])
    yield products.filter(tags__overlap=["tag77", "tag78"], stock__gt=0)
    yield products.filter(details__contains={"brand": "brand7"})
    yield products.filter(details__has_key="recalled")
    yield products.alias(ean=KT("details__ean")).filter(ean__in=["E7", "E8"])
    yield products.filter(retired_at__isnull=False)
    yield products.filter(price__range=(10, 11), stock__lt=F("price"))
    yield items.filter(order_id__in=[5, 6], product_id__in=[10, 12])


def exclusions() -> Iterator[object]:
    yield customers.exclude(pk__gt=5)
    yield customers.filter(referrer_id=77).exclude(is_active=False)
    yield customers.filter(referrer_id=77).exclude(orders__status="paid")
    yield customers.filter(country="C7").exclude(reviews__isnull=False)
    yield customers.filter(referrer_id=77).exclude(orders__items__quantity=5)
    yield orders.exclude(placed_at__gte=MORNING - timedelta(days=62))
    yield orders.exclude(Q(pk__lt=70) | Q(pk__gt=80))
    yield orders.filter(customer_id=77).exclude(coupon="SAVE7")
    yield orders.filter(status="pending").exclude(jobs__state="done")
    yield orders.filter(status="pending").exclude(customer__country="C7")
    yield orders.filter(customer__email=EMAIL).exclude(products__sku="SKU-154")
    yield products.exclude(retired_at=None)
    yield products.filter(category_id=77).exclude(reviews__rating__lt=3)
    yield categories.filter(parent_id=77).exclude(children__isnull=True)
    yield jobs.filter(~~Q(worker="w3") & ~Q(queue="mail"))


def joins() -> Iterator[object]:
    yield orders.filter(customer__email=EMAIL)
    yield orders.filter(customer__email__iexact=EMAIL)
    yield orders.filter(customer__referrer__email=EMAIL)
    yield orders.filter(products__sku="SKU-77")
    yield orders.filter(products__category__slug="cat-77", status="shipped")
    yield orders.filter(products__sku="SKU-154").filter(products__sku="SKU-155")
    yield orders.filter(jobs__worker="w3")
    yield orders.filter(status="pending", jobs__isnull=True)
    yield orders.filter(Q(customer__email=EMAIL) | Q(number="N5"))
    yield orders.select_related("customer").get(number="N77")
    yield orders.select_related("customer__referrer").filter(placed_at__range=DAY)
    yield items.select_related("order__customer", "product__category").filter(order_id=77)
    yield items.filter(order__customer__email=EMAIL, price__lt=F("product__price"))
    yield items.filter(product__tags__contains=["tag77"]).values("order__number")
    yield products.filter(category__parent__parent__slug="cat-7")
    yield products.filter(orders__customer__email=EMAIL)
    yield products.filter(reviews__customer_id=77, reviews__rating__gte=2)
    yield reviews.filter(product_id=77, customer__orders__status="paid")
    yield reviews.filter(product_id=154, customer__orders__items__product=F("product"))
    yield jobs.select_related("order__customer").filter(state="running")
    yield categories.select_related("parent__parent__parent").get(slug="cat-777")
    yield customers.filter(referred__referred__email=EMAIL)
    with_paid = customers.annotate(
        paid=FilteredRelation("orders", condition=Q(orders__status="paid"))
    )
    yield with_paid.filter(referrer_id=77).values("email", "paid__number")
    yield with_paid.filter(paid__number="N77")


def prefetches() -> Iterator[object]:
    yield customers.filter(referrer_id=77).prefetch_related("orders__items__product", "reviews")
    yield orders.filter(customer_id=77).prefetch_related("products", "customer", "jobs")
    yield products.filter(category_id=77).prefetch_related("orders", "category__children")
    newest = Prefetch("reviews", reviews.order_by("-created_at")[:2], to_attr="newest")
    yield products.filter(category_id=77).prefetch_related(newest)
    dearest = Prefetch("products", products.order_by("-price")[:1], to_attr="dearest")
    yield orders.filter(customer_id=77).prefetch_related(dearest)
    with_products = Prefetch("items", items.select_related("product").order_by("pk"))
    yield orders.filter(status="pending").prefetch_related(with_products)


def pages() -> Iterator[object]:
    yield orders.first()
    yield orders.last()
    yield orders.latest("placed_at")
    yield orders.filter(customer_id=77).earliest("placed_at")
    yield orders.order_by("-placed_at", "-pk")[40:60]
    yield orders.filter(status="shipped").order_by("-placed_at")[:20]
    yield orders.select_related("customer").order_by("-placed_at")[:20]
    yield orders.filter(customer__is_active=True).order_by("pk")[:20]
    yield orders.get(pk=77).get_next_by_placed_at()
    yield orders.get(pk=7777).get_previous_by_placed_at(customer_id=78)
    yield orders.order_by("customer_id", "placed_at")[:20]
    yield Paginator(orders.filter(status="pending").order_by("number"), 10).page(2).object_list
    yield customers.order_by(Upper("email"))[:20]
    yield customers.order_by(Lower("name"), "pk")[:20]
    yield customers.filter(country="C7").order_by("name", "pk")[:10]
    yield customers.select_related("referrer").filter(pk__gt=2000).order_by("pk")[:20]
    yield products.filter(stock__gt=0).order_by("price", "pk")[:20]
    yield products.order_by(F("price").desc(nulls_first=True))[:5]
    yield products.filter(tags__contains=["common1"]).order_by("pk")[:10]
    yield products.filter(retired_at__isnull=False).order_by("-retired_at")[:5]
    yield reviews.filter(product__sku="SKU-77").order_by("-created_at")[:3]
    yield items.select_related("order", "product").order_by("-pk")[:20]
    yield jobs.select_related("order").order_by("-pk")[:20]


def distinct_rows() -> Iterator[object]:
    yield customers.filter(orders__status="pending").distinct()
    yield customers.filter(orders__products__sku="SKU-77").distinct().count()
    yield customers.filter(orders__coupon="SAVE7").distinct().order_by("email")[:5]
    yield categories.filter(products__orders__customer_id=77).distinct()
    yield orders.values("customer_id").distinct().order_by("customer_id")[:10]
    latest = orders.order_by("customer_id", "-placed_at").distinct("customer_id")
    yield latest.filter(customer_id__in=[7, 77])
    yield latest.filter(customer__referrer_id=77)
    yield reviews.order_by("product_id", "-created_at").distinct("product_id")[:10]
    yield orders.filter(customer_id=77).dates("placed_at", "month")
    yield products.filter(category__parent_id=77).values_list("name").distinct()


def aggregates() -> Iterator[object]:
    yield orders.count()
    yield orders.aggregate(Max("placed_at"))
    yield orders.aggregate(Min("id"), Max("id"))
    yield orders.filter(status="shipped").aggregate(Max("id"))
    yield orders.filter(customer_id=77).aggregate(Sum("total"), Avg("total"))
    yield orders.order_by("-placed_at")[:10].aggregate(Sum("total"))
    yield orders.values("status").annotate(Count("id")).order_by("status")
    yield (
        orders.filter(placed_at__range=DAY)
        .values(day=TruncDate("placed_at"))
        .annotate(n=Count("*"))
    )
    yield (
        orders.filter(customer__email=EMAIL)
        .values(m=TruncMonth("placed_at"))
        .annotate(Sum("total"))
    )
    yield orders.filter(customer_id=77).annotate(
        worth=Sum(F("items__price") * F("items__quantity"))
    )
    yield orders.filter(pk=77).annotate(
        skus=StringAgg("products__sku", ",", order_by="products__sku")
    )
    yield orders.annotate(Count("items")).order_by("pk")[:10]
    yield orders.values("customer_id").annotate(Sum("total")).order_by("customer_id")[:10]
    yield orders.values("customer_id").annotate(n=Count("id")).filter(customer_id=77, n__gt=1)
    yield customers.aggregate(last=Max(Upper("email")))
    friends = customers.filter(referrer_id=77)
    yield friends.annotate(paid=Count("orders", filter=Q(orders__status="paid")))
    yield friends.annotate(n=Count("orders", distinct=True), m=Count("reviews", distinct=True))
    yield friends.annotate(n=Count("orders")).filter(n__gte=2).count()
    yield friends.annotate(spent=Sum("orders__total")).aggregate(Max("spent"))
    yield products.filter(category__slug="cat-77").annotate(Avg("reviews__rating"))
    yield products.filter(sku="SKU-77").annotate(ids=ArrayAgg("orders__id", order_by="orders__id"))
    yield (
        items.filter(order__placed_at__range=DAY)
        .values("product__category")
        .annotate(Sum("quantity"))
    )
    yield reviews.filter(product_id=77).values("rating").annotate(Count("id"))


TOPICS = filters, exclusions, joins, prefetches, pages, distinct_rows, aggregates
