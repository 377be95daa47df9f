"""The choice of actions and objects, for the drivers in Python."""
import os
import random
import sys

random.seed(os.environ["SEED"])
IS_FIRST_CALL = sys.argv[1:2] == ["B1"]


def pick(objects):
    """Half of the choices go to the ten newest objects, which are the last."""
    objects = list(objects)
    return random.choice(objects[-10:] if random.random() < 0.5 else objects)


def act(shares):
    """Does an action for each tag. The first tags do each action once, so that there are objects to pick."""
    first = {f"B{number}": action for number, action in enumerate(shares, 1)}
    for tag in sys.argv[1:]:
        first.get(tag, random.choices(list(shares), shares.values())[0])(tag)
