"""Replaces the files in docs/schemas, and docs/reference/fields.md."""

from tools.schemas import fields_page, files

texts = files.texts()
for stale in files.FOLDER.glob("*.json"):
    stale.unlink()
for name, text in texts.items():
    (files.FOLDER / name).write_text(text, encoding="utf-8")
fields_page.FILE.write_text(fields_page.text(), encoding="utf-8")
