<?php
// The choice of actions and objects, for the drivers in PHP. ApplicationDriver.cs describes the requests.

function ask(string ...$request): int
{
    fwrite(STDOUT, implode("\t", ['?', ...$request]) . "\n");
    return (int) fgets(STDIN);
}

/** Returns a number from 1 to the last one. */
function draw(int $last): int
{
    return 1 + ask('draw', "$last");
}

/** Returns one of the objects, whose keys are their names, and whose newest is the last. */
function pick(array $objects)
{
    return array_values($objects)[ask('pick', ...array_keys($objects))];
}
