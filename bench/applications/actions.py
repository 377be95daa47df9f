"""The choice of actions and objects, for the drivers in Python. ApplicationDriver.cs describes the requests."""
import sys

IS_FIRST_CALL = sys.argv[1:2] == ["B1"]


def ask(*request):
    print("?", *request, sep="\t", flush=True)
    return int(input())


def draw(start, stop):
    return start + ask("draw", stop - start)


def pick(objects, name=str):
    """Returns one of the objects, whose newest is the last, or None."""
    objects = list(objects)
    index = ask("pick", *map(name, objects))
    return objects[index] if index >= 0 else None


def pick_row(rows):
    """Picks by the name in the first column, and returns the other columns."""
    row = pick(rows, lambda one: one[0])
    return row and row[1:]


def act(shares):
    """Does an action for each tag. The first tags do each action once, so that there are objects to pick."""
    first = {f"B{number}": action for number, action in enumerate(shares, 1)}
    mix = [action for action, share in shares.items() for _ in range(share)]
    for tag in sys.argv[1:]:
        ask("begin", tag)
        first.get(tag, mix[draw(0, len(mix))])(tag)
