"""Reads Swagger 2.0 and OpenAPI 3 descriptions, and generates values for their schemas."""
