"""Django's queries. Importing the package sets Django up, which its models need."""

import os

import django
from django.conf import settings

_DATABASE = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
settings.configure(
    DATABASES={"default": _DATABASE},
    INSTALLED_APPS=["django.contrib.postgres", __name__],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    TIME_ZONE="UTC",
)
django.setup()
