"""What `doctor` asks of the outside world, and what it makes of the answers."""
