"""Tests an HTTP service without test code: reads its OpenAPI description, learns its resources, and uses them."""
