module points

go 1.27
