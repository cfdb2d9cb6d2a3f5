"""A Django project with one migration, and its database in the directory SHOP_DATA."""

import os

from django.conf import settings
from django.core.management import execute_from_command_line

database = {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["SHOP_DATA"] + "/database"}
settings.configure(INSTALLED_APPS=["shop"], DATABASES={"default": database})
execute_from_command_line()
