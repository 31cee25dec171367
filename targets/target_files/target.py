"""The target that a target file describes."""

import re
import shutil
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from pydantic import BaseModel, ValidationError

from splitbrain.harness.basics import yaml_files
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.contracts.system import (
    ALL_FAULTS,
    CommandService,
    Daemon,
    HealthCheck,
    Place,
    Restart,
    System,
    SystemNode,
)
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.secrets.confidential import Logins
from splitbrain.targets.target_files import field_types, templates
from splitbrain.targets.target_files.described import READY_S_MAX, Described
from splitbrain.targets.target_files.fields import Fields
from splitbrain.targets.target_files.node_control import number_of
from splitbrain.targets.target_files.protocol import logins_of
from splitbrain.targets.target_files.sections import Member, Peers, ProgramFields, awaited, nodes_of
from splitbrain.targets.target_files.templates import VARIABLES

IDLE = ("sleep", "infinity")
"""The program that keeps an idle node running."""

_FILE_IN_FOLDER = re.compile(r"\{folder\}(/[^\s\"',:;]+)")


class Program(Described):
    """A target that runs the programs and the clients described in a target file."""

    fields: type[BaseModel] = Fields

    def __init__(self, name: str, described: Mapping[str, Any], *, is_upgraded: bool = False) -> None:
        self._described, self._is_upgraded = described, is_upgraded
        try:
            self._file = file = Fields.model_validate(described)
        except ValidationError as problem:
            raise yaml_files.as_plan_error(problem, None, Fields) from None
        has_upgrade = any(node.fields.upgrade for node in nodes_of(file))
        super().__init__(name, file, has_upgrade=has_upgrade)
        self._members = {node.name: node.upgraded() if is_upgraded else node for node in nodes_of(file)}
        self._systems: dict[tuple[str, ...], System] = {}
        self.node_names = list(self._members) if file.roles or file.count else []
        self.nodes_needed = len(self.node_names)
        self.standalone = file.standalone
        self.may_be_single = not (self.node_names or file.standalone or file.overrides or _refers_to_peers(file))
        self.variants = [{"variant": name} for name in file.variants if file.variant is None]
        commands = list(dict.fromkeys(self._commands()))
        programs = (words[0] for words in self._commands_on_usual_path() if not {"/", "{"} & set(words[0]))
        self.service = CommandService(
            self._daemons,
            packages=tuple(file.packages),
            programs=tuple(dict.fromkeys(programs)),
            files=self._files(commands),
            image=file.image,
            dockerfile=file.dockerfile,
            system=self._system,
        )

    @staticmethod
    def _logins(described: Mapping[str, Any]) -> Logins:
        return logins_of(described.get("client"))

    @staticmethod
    def _is_script(before: Sequence[str]) -> bool:
        return field_types.is_script(before)

    def upgraded(self) -> Program | None:
        return Program(self.name, self._described, is_upgraded=True) if self._has_upgrade else None

    def meet(self, workload: Workload) -> None:
        """Also raises `UsageError` if the workload has clients, and it is unclear which roles serve them."""
        super().meet(workload)
        if self._has_clients:
            self._check_ports()

    def port_of(self, node: str) -> int | None:
        return self._member(node).port

    def ports_of(self, node: str) -> Sequence[int]:
        member = self._member(node)
        is_chosen = "port" in self._file.model_fields_set or (member.role and member.fields.port)
        return () if is_chosen else [one.port for one in self._programs_of(member).values() if one.port]

    def peers_of(self, node: str) -> Peers:
        return self._member(node).fields.peers

    def _member(self, name: str) -> Member:
        member = self._members.get(name) or nodes_of(self._file, [name])[0]
        return member.upgraded() if self._is_upgraded else member

    def _commands(self) -> Iterator[tuple[str, ...]]:
        """Yields every command that runs on a node."""
        for node in self._members.values():
            yield from (program.command for program in self._programs_of(node).values())
            yield from filter(None, [node.fields.health])
        yield from self._shared_commands()

    def _commands_on_usual_path(self) -> Iterator[tuple[str, ...]]:
        """Yields the commands whose programs splitbrain must find, because the file sets no `PATH` for them."""
        usual = [node for node in self._members.values() if "PATH" not in node.fields.environment]
        for node in usual:
            yield from (one.command for one in self._programs_of(node).values() if "PATH" not in one.environment)
            yield from filter(None, [node.fields.health])
        # These may run on a node that has its own `PATH`. If there is such a node, a missing program is no mistake.
        are_all_usual = len(usual) == len(self._members)
        yield from (words for words in self._shared_commands() if are_all_usual or (usual and shutil.which(words[0])))

    def _shared_commands(self) -> Iterator[tuple[str, ...]]:
        """Yields the commands that belong to no role."""
        yield from (step.command for step in self._file.setup)
        yield from (entry.command for entry in self._file.operator.values() if entry.command)
        if changes := self._file.membership:
            yield from (changes.members, changes.leave, changes.join)
        yield from (entry.command for entry in self._file.test if entry.command)
        yield from ((f"{entry.templates}/{path}",) for entry in self._file.test for path in entry.files if "/" in path)
        yield from filter(None, (one and one.command for one in (self._file.ready, self._file.replica)))

    def _files(self, commands: Sequence[Sequence[str]]) -> tuple[str, ...]:
        """Returns the files to copy into a Docker image.

        These are the files that are named by a command's arguments, or by a path that begins with `{folder}`.
        """
        texts = (text for _, text in templates.strings_in(self._file.model_dump(exclude_unset=True)))
        in_folder = (f"{self.folder}{path}" for text in texts for path in _FILE_IN_FOLDER.findall(text))
        paths = dict.fromkeys([*(word for words in commands for word in words), *in_folder])
        return tuple(path for path in paths if path.startswith("/") and _is_file(path))

    def _system(self, names: Sequence[str]) -> System:
        if tuple(names) not in self._systems:
            members = list(map(self._member, names))
            nodes = tuple(self._node(member, members) for member in members)
            self._systems[tuple(names)] = self.completed(System(nodes, ready_timeout_s=READY_S_MAX))
        return self._systems[tuple(names)]

    def _check_ports(self) -> None:
        members = self._members.values()
        ports = {node.role: node.port for node in members if node.port and not node.fields.one_shot}
        if len(set(ports.values())) > 1 and not self._file.clients:
            raise UsageError(
                f"the roles {name_list(ports)} have different ports: name the roles that serve the clients, as in "
                f"clients: [{list(ports)[-1]}]"
            )

    def _node(self, member: Member, members: Sequence[Member]) -> SystemNode:
        fields = member.fields
        values = {"name": member.name, "role": member.role, "number": number_of(member.name, member.role)}
        return SystemNode(
            member.name,
            member.role,
            hostname=fields.hostname and templates.fill(fields.hostname, values),
            aliases=tuple(templates.fill(alias, values) for alias in fields.aliases),
            after=awaited(member, members),
            health=HealthCheck(partial(self.command, fields.health)) if fields.health else None,
            restart=Restart(fields.restart),
            one_shot=fields.one_shot,
            spared=frozenset([ALL_FAULTS] if fields.idle else []),
            serves_clients=member.port is not None,
            ports=() if member.port is None else (member.port,),
            idle=fields.idle,
        )

    def _programs_of(self, node: Member) -> dict[str, ProgramFields]:
        """Returns a node's programs by name, beginning with the node's own `command`."""
        fields, name = node.fields, node.role or (self.name if self.name.isidentifier() else "program")
        command, port = (IDLE, None) if fields.idle else (fields.command, None if fields.one_shot else fields.port)
        if command is None:
            return fields.programs
        own = ProgramFields.model_construct(command=command, port=port)
        return {f"{name}.main" if name in fields.programs else name: own, **fields.programs}

    def _daemons(self, node: str, addresses: Mapping[str, str], data: str) -> list[Daemon]:
        member, filling = self._member(node), self.placeholders(Place(node, addresses, data))
        fields, daemons = member.fields, []
        # Without roles or a host name, these placeholders are more likely the program's own.
        unused = {} if member.role or fields.hostname else {name: f"{{{name}}}" for name in ("role", "hostname")}
        files = {path: filling.text(text, **unused) for path, text in fields.files.items()}
        for name, program in self._programs_of(member).items():
            port = {"port": program.port} if program.port else {}
            variables = {key.upper(): str(value) for key, value in (filling.values | port).items() if key in VARIABLES}
            environment = fields.environment | program.environment
            directory = program.directory or fields.directory
            daemons.append(
                Daemon(
                    name,
                    filling.words(program.command, **port),
                    program.port,
                    env=variables | {key: filling.text(text, **port) for key, text in environment.items()},
                    files=files,
                    unprivileged=fields.unprivileged if program.unprivileged is None else program.unprivileged,
                    directory=directory and str(Path(data, filling.text(directory))),
                )
            )
        return daemons


def _refers_to_peers(file: Fields) -> bool:
    """Returns whether a file has a placeholder for other nodes, be it in a command, a configuration or a client."""
    texts = (text for _, text in templates.strings_in(file.model_dump(exclude_unset=True)))
    names = (name for text in texts for name in templates.PLACEHOLDER.findall(text))
    return any(name in ("peers", "nodes", "first") or name.startswith(templates.LISTS) for name in names)


def _is_file(path: str) -> bool:
    try:
        return Path(path).is_file()
    except OSError:  # such as a name that is too long
        return False
