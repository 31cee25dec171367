"""A client of CouchDB. An update must name the revision that it replaces."""

import json
from urllib.error import HTTPError
from urllib.request import Request, urlopen


class Client:
    def __init__(self, host, port):
        self.url = f"http://{host}:{port}/kv"

    def document(self, key):
        try:
            return json.load(urlopen(f"{self.url}/k{key}"))
        except HTTPError as problem:
            if problem.code == 404:
                return {}
            raise

    def read(self, key):
        return self.document(key).get("value")

    def write(self, key, value):
        body = json.dumps(self.document(key) | {"value": value}).encode()
        urlopen(Request(f"{self.url}/k{key}", body, method="PUT")).read()
