"""The targets for the bundled stores. Each module defines a store's options, claims, self-tests and planted bugs."""
