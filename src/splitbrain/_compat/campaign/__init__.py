"""The released generator of campaign plans, as adapters to the current one, and the released guided search."""
