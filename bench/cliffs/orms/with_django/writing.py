"""Django queries that write or lock."""

from collections.abc import Iterator

from django.db.models import (
    Exists,
    F,
    Min,
    OuterRef,
    Subquery,
    Sum,
)
from django.db.models.functions import (
    Greatest,
)

from bench.cliffs.orms.with_django.models import Item
from bench.cliffs.orms.with_django.shop import (
    EMAIL,
    NOW,
    customers,
    items,
    jobs,
    orders,
    products,
    reviews,
)


def updates() -> Iterator[object]:
    yield products.filter(sku="SKU-77", stock__gt=0).update(stock=F("stock") - 1)
    yield products.filter(category__slug="cat-77").update(price=F("price") * 2)
    yield products.filter(items__order_id=77).update(stock=Greatest(F("stock") - 1, 0))
    yield products.filter(tags__contains=["tag77"]).update(retired_at=NOW)
    yield products.bulk_update(products.filter(pk__in=[5, 6, 7]).only("stock"), ["stock"])
    yield orders.filter(customer__email=EMAIL, status="shipped").update(status="returned")
    its_items = items.filter(order=OuterRef("pk"))
    yield orders.filter(Exists(its_items.filter(product_id=77))).update(status="held")
    worth = its_items.values("order").annotate(worth=Sum("price")).values("worth")
    yield orders.filter(customer_id=77).update(total=Subquery(worth))
    yield customers.filter(referrer_id=77, reviews__isnull=True).update(is_active=False)
    yield customers.update_or_create(email=EMAIL, defaults={"name": "New"})
    item = Item(pk=90001, order_id=77, product_id=154, quantity=9, price=1)
    yield items.bulk_create([item], ignore_conflicts=True)
    key = ["order", "product"]
    yield items.bulk_create(
        [item], update_conflicts=True, unique_fields=key, update_fields=["quantity"]
    )


def deletes() -> Iterator[object]:
    yield reviews.get(pk=77).delete()
    yield reviews.filter(customer__email=EMAIL).delete()
    yield reviews.filter(product__category__slug="cat-77", rating__lt=4).delete()
    yield reviews.filter(Exists(products.filter(pk=OuterRef("product"), sku="SKU-78"))).delete()
    yield items.filter(order__in=orders.filter(status="pending")).delete()
    yield orders.get(pk=77).products.remove(154)
    yield jobs.filter(pk__in=jobs.filter(state="done").order_by("run_at")[:10]).delete()


def queues() -> Iterator[object]:
    ready = jobs.filter(state="ready")
    mail = ready.filter(queue="mail").order_by("priority", "pk")
    yield mail.select_for_update(skip_locked=True)[:5]
    yield mail.select_related("order").select_for_update(skip_locked=True, of=["self"])[:5]
    yield (
        ready.filter(run_at__lte=NOW).order_by("run_at").select_for_update(skip_locked=True).first()
    )
    yield ready.filter(queue__in=["mail", "export"]).order_by("run_at")[:5]
    yield ready.aggregate(Min("run_at"))
    yield orders.select_for_update(nowait=True).select_related("customer").get(number="N77")
    yield jobs.filter(pk__in=mail.select_for_update(skip_locked=True)[:5]).update(worker="w9")
    yield jobs.filter(state="running", run_at__lt=NOW).update(state="ready", worker=None)


TOPICS = updates, deletes, queues
