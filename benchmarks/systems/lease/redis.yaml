# One Redis server that syncs every write.
roles:
  redis: {command: redis-server --appendonly yes --appendfsync always --protected-mode no, port: 6379}
