"""How Java is started for a server that lives for minutes."""

from __future__ import annotations


def java(*, heap_mb: int) -> tuple[str, ...]:
    """The program with its options."""
    return (
        "java",
        "-XX:TieredStopAtLevel=1",  # the optimizing compiler would take most of the run
        "-XX:-UseDynamicNumberOfCompilerThreads",  # asks for the free memory before each compilation
        "-XX:-UsePerfData",  # reads the clock around each class that is loaded
        "-XX:+UseSerialGC",
        f"-Xms{heap_mb // 2}m",
        f"-Xmx{heap_mb}m",
        "-XX:+UseTransparentHugePages",
    )
