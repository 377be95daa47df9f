clusters: *nowhere
