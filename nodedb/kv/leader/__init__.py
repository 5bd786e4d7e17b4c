"""What a data group's leader answers to the coordinators of transactions."""
