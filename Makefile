# Every target installs the Python packages that it needs into .venv. CONTRIBUTING.md describes the targets.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
CORE := $(shell find core -path core/target -prune -o \( -name '*.rs' -o -name 'Cargo.*' \) -print)
PACKAGES := src harness checkers workloads nemeses targets reports
SOURCES := $(PACKAGES) tests tools benchmarks examples
CARGO_TEST := cargo test --quiet --manifest-path core/Cargo.toml --workspace --exclude splitbrain-python
UNLESS_PASSED := MAKEFLAGS= $(PYTHON) -m tools.suite.passes

# Tests start Python hundreds of times; without cached bytecode, each process would compile its modules again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: demo setup check test test-python test-rust test-changed test-system test-long provide coverage selftest expected
.PHONY: lint ruff imports mypy rustfmt clippy docs wheel try-wheel bench clean
.PHONY: test-rust-system test-arm64 cross-check
.DEFAULT_GOAL := demo

$(VENV)/.built: pyproject.toml $(CORE)
	@tools/install.sh $(PYTHON) $(VENV)
	@touch $@

$(VENV)/.extra-%: pyproject.toml | $(VENV)/.built
	@tools/install-packages.sh $(VENV) $*
	@touch $@

TEST := $(VENV)/.built $(VENV)/.extra-test
SYSTEM := $(TEST) $(VENV)/.extra-test-system
LINT := $(TEST) $(VENV)/.extra-lint

demo: $(VENV)/.built
	$(BIN)/splitbrain compare raft crdt --workload bank,checkout,timeline,dns --nodes 3 --seed 1

setup: $(SYSTEM) $(LINT)

check: ruff imports
	@$(BIN)/python -m compileall -q $(PACKAGES)
	@$(BIN)/python -m tools.suite.sampled quick $(ARGS)

# Each half leaves a core idle at times, so they run in parallel.
test: $(VENV)/.built
	@$(MAKE) --no-print-directory --jobs 2 --keep-going test-python test-rust

test-python: $(TEST)
	@$(BIN)/python -m compileall -q $(PACKAGES)
	$(BIN)/python -m pytest -q -n auto --dist worksteal $(ARGS)

# Prints when it has finished, so that its output does not interleave with pytest's.
test-rust:
	@output=$$($(UNLESS_PASSED) $(CARGO_TEST) 2>&1); status=$$?; printf '\n%s\n' "$$output" | grep -v '^[.]*$$'; exit $$status

provide:
	@tools/provide.sh

test-changed: provide $(SYSTEM)
	$(BIN)/python -m tools.suite.sampled system $(ARGS)

test-system: provide $(SYSTEM)
	$(BIN)/python -m tools.suite.sessions --tier system $(ARGS)
	@$(MAKE) --no-print-directory test-rust-system

test-rust-system:
	$(CARGO_TEST) --test system

SHARD ?= all
test-long: $(SYSTEM)
	tools/provide.sh --long
	$(if $(filter all arm64,$(SHARD)),tools/arm64/provide.sh)
	$(BIN)/python -m tools.suite.long --shard $(SHARD) $(ARGS)

test-arm64: $(TEST)
	tools/arm64/provide.sh
	SPLITBRAIN_TEST_STRICT=1 $(BIN)/python -m tools.suite.long --shard arm64 $(ARGS)

# The deselected test limits file sizes, which also breaks the data file of coverage.
coverage: $(TEST)
	$(BIN)/coverage erase
	$(BIN)/coverage run -m pytest -q -n auto --dist worksteal $(ARGS) \
		--deselect tests/harness/history/test_recorder.py::test_a_full_disk_is_an_error_and_keeps_what_was_written
	$(BIN)/coverage combine --quiet
	$(BIN)/coverage report

selftest: $(VENV)/.built
	$(BIN)/splitbrain selftest $(ARGS)

# Records what the supervisor's test programs print on the real kernel. NAMES selects programs.
PROGRAMS := core/supervisor/tests/programs
NAMES ?= $(basename $(notdir $(wildcard $(PROGRAMS)/*.expected)))
expected:
	@work=$$(mktemp -d) && trap 'rm -rf "$$work"' EXIT && for name in $(NAMES); do \
		cc -O0 -pthread -w -o "$$work/$$name.program" $(PROGRAMS)/$$name.c && mkdir "$$work/$$name" && \
		(cd "$$work/$$name" && timeout 60 ../$$name.program </dev/null >../output 2>&1) && \
		cp "$$work/output" $(PROGRAMS)/$$name.expected || { echo "$$name failed" >&2; exit 1; }; \
	done

# mypy uses one core, so clippy runs beside it.
lint: ruff imports rustfmt
	@$(MAKE) --no-print-directory --jobs 2 --keep-going mypy clippy

ruff: $(LINT)
	$(BIN)/ruff check $(SOURCES)
	$(BIN)/ruff format --check $(SOURCES)

imports: $(LINT)
	@output=$$($(BIN)/lint-imports 2>&1) || { echo "$$output"; exit 1; }

mypy: $(LINT)
	$(BIN)/mypy

rustfmt:
	cargo fmt --manifest-path core/Cargo.toml --all --check

clippy:
	$(UNLESS_PASSED) cargo clippy --quiet --manifest-path core/Cargo.toml --workspace --all-targets --test system -- -D warnings

# The status 77 says that no suitable Rust for the other platforms can be installed.
cross-check:
	$(UNLESS_PASSED) tools/arm64/cross.sh cargo check --quiet \
		--manifest-path core/Cargo.toml --workspace --exclude splitbrain-python \
		--lib --bins --test quick --test system --target aarch64-unknown-linux-gnu --target aarch64-apple-darwin \
		|| [ $$? = 77 ]

# Reads every page again, because a change to one page can break the links of another.
docs: $(VENV)/.extra-docs
	$(BIN)/sphinx-build --quiet --fail-on-warning --fresh-env --conf-dir tools/manual --doctree-dir build/doctrees docs site

# Builds dist/*.whl for this platform and every Python from 3.14 on.
wheel: $(VENV)/.built
	$(BIN)/maturin build --release --interpreter $(BIN)/python --out dist

try-wheel:
	tools/try-wheel.sh $(ARGS)

bench: $(SYSTEM)
	for bench in $$(grep -l __main__ benchmarks/*.py); do echo "== $$bench"; $(BIN)/python -m benchmarks.$$(basename $$bench .py) || exit 1; done

clean:
	-test -x $(BIN)/splitbrain && $(BIN)/splitbrain clean
	rm -rf $(VENV) core/target build dist site runs .test-results .coverage .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache
	find $(SOURCES) -name __pycache__ -prune -exec rm -rf {} +
	rm -f harness/native*.so
