module heldout

go 1.27
