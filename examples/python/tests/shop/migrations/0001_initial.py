"""Records each time that it is applied, and lasts until the test lets it finish."""

import os
import time
from pathlib import Path

from django.db import migrations


def record_and_wait(apps: object, schema_editor: object) -> None:
    data = Path(os.environ["SHOP_DATA"])
    (data / f"applied-{os.getpid()}").touch()
    while not (data / "finish").exists():
        time.sleep(0.05)


class Migration(migrations.Migration):
    operations = [migrations.RunPython(record_and_wait)]  # noqa: RUF012 (as Django declares it)
