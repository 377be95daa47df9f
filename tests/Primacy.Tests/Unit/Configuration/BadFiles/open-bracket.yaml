clusters: [{name: a, host: b}
listen: none
