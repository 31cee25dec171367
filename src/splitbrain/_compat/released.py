"""The module `splitbrain.released`, in which earlier releases kept all superseded definitions together."""

# ruff: noqa: F403

from splitbrain._compat.checkers import *
from splitbrain._compat.compose import *
from splitbrain._compat.constants import *
from splitbrain._compat.entry_points import *
from splitbrain._compat.faults import *
from splitbrain._compat.markup import *
from splitbrain._compat.plans import *
from splitbrain._compat.shrinking import *
from splitbrain._compat.start_up import *
from splitbrain._compat.templates import *
