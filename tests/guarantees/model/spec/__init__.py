"""A plain model of a swarm, written from the manual. It shares no code with the product.

Wherever the manual allows several results, the model calls `choose` with all of them. The checker
follows every choice, and keeps the swarms that agree with the real one.
"""
