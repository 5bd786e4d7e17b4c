"""Short names for the managers, and the values that many queries look for."""

from datetime import UTC, datetime, timedelta

from bench.cliffs.orms.with_django import models

customers = models.Customer.objects
categories = models.Category.objects
products = models.Product.objects
orders = models.Order.objects
items = models.Item.objects
reviews = models.Review.objects
jobs = models.Job.objects

EMAIL = "user77@example.com"
MORNING = datetime(2023, 3, 5, tzinfo=UTC)
DAY = MORNING, MORNING + timedelta(days=1)
NOW = datetime(2024, 1, 1, 17, tzinfo=UTC)
