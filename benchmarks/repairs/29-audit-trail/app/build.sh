#!/bin/sh
set -e
cd "$(dirname "$0")"
cc -O2 -Wall -Wextra -pthread -o server server.c
