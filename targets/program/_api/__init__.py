"""The setting `api` of target files and compose files: a test that is learned from an OpenAPI description.

`settings` validates it, and `service.ApiService` connects it to a target.
"""
