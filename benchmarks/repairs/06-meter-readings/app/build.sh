#!/bin/sh
set -e
cd "$(dirname "$0")"
gcc -O2 -Wall -pthread -o meterd meterd.c
