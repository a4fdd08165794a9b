"""The entry point of `python -m triagemq`."""

from .command import main

if __name__ == "__main__":
    main()
