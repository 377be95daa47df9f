listen: none
