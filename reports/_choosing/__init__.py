"""The parts of the comparison page that help to choose: the advice, the chart of latencies, and the layout.

The page calls `advice.choices`, `latency_chart.latency_chart` and `layout_picture.layout_picture`.
"""
