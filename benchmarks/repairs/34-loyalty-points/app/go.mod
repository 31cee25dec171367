module points

go 1.24
