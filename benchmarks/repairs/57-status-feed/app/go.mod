module feed

go 1.27
