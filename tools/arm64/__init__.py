"""Tests on emulated arm64: `machine` runs commands under QEMU, and `builds` cross-compiles what they need."""
