module heldout

go 1.22
