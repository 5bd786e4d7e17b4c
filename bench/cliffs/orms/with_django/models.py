"""The shop's tables as Django's models."""

from typing import Any

from django.contrib.postgres.fields import ArrayField
from django.db import models


def _reference(model: str, related_name: str, **options: Any) -> models.ForeignKey:
    return models.ForeignKey(model, models.DO_NOTHING, related_name=related_name, **options)


class Customer(models.Model):
    email = models.CharField(unique=True)
    name = models.CharField()
    country = models.CharField()
    referrer = _reference("self", "referred", null=True)
    is_active = models.BooleanField()
    created_at = models.DateTimeField()

    class Meta:
        db_table = "customers"


class Category(models.Model):
    parent = _reference("self", "children", null=True)
    slug = models.CharField(unique=True)
    name = models.CharField()

    class Meta:
        db_table = "categories"


class Product(models.Model):
    sku = models.CharField(unique=True)
    name = models.CharField()
    category = _reference("Category", "products")
    price = models.DecimalField(max_digits=10, decimal_places=2)
    stock = models.IntegerField()
    tags = ArrayField(models.TextField())
    details = models.JSONField()
    retired_at = models.DateTimeField(null=True)

    class Meta:
        db_table = "products"


class Order(models.Model):
    number = models.CharField(unique=True)
    customer = _reference("Customer", "orders")
    products = models.ManyToManyField(Product, through="Item", related_name="orders")
    status = models.CharField()
    total = models.DecimalField(max_digits=10, decimal_places=2)
    coupon = models.CharField(null=True)
    placed_at = models.DateTimeField()

    class Meta:
        db_table = "orders"


class Item(models.Model):
    order = _reference("Order", "items")
    product = _reference("Product", "items")
    quantity = models.IntegerField()
    price = models.DecimalField(max_digits=10, decimal_places=2)

    class Meta:
        db_table = "items"


class Review(models.Model):
    product = _reference("Product", "reviews")
    customer = _reference("Customer", "reviews")
    rating = models.IntegerField()
    body = models.TextField(null=True)
    created_at = models.DateTimeField()

    class Meta:
        db_table = "reviews"


class Job(models.Model):
    queue = models.CharField()
    state = models.CharField()
    priority = models.IntegerField()
    run_at = models.DateTimeField()
    worker = models.CharField(null=True)
    order = _reference("Order", "jobs", null=True)

    class Meta:
        db_table = "jobs"
