"""The parts of the comparison page that help to choose: the advice, the chart of latencies, and the layout."""
