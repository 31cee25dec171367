module sessions

go 1.27
