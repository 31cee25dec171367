module ticket-shop

go 1.22
