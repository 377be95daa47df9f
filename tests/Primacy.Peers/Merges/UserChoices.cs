using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Primacy.Peers.Merges;

/// <summary>
/// The random choices of an application's users. Each action has a seed of its own. An action that begins a second
/// time makes the same choices, so it does the same to the objects of the same names.
/// </summary>
internal sealed partial class UserChoices(string seed)
{
    /// <summary>Half of the choices go to this many of the newest objects.</summary>
    const int Newest = 10;

    readonly Dictionary<string, List<string?>> _choices = [];
    string _action = "";
    int _position;

    public void Begin(string action)
    {
        _choices.TryAdd(action, []);
        (_action, _position) = (action, 0);
    }

    /// <summary>Returns a number from 0 to below a count.</summary>
    public int Draw(int count) => int.Parse(Choose(random => $"{random.Next(count)}")!, CultureInfo.InvariantCulture);

    /// <summary>Returns the index of an object; -1 if there was none when the action first ran.</summary>
    /// <param name="names">The objects, oldest first. A name has the tags of the actions that made the object.</param>
    public int Pick(string[] names)
    {
        if (Choose(random => names is [] ? null : PickName(names, random)) is not { } name)
            return -1;
        return Array.IndexOf(names, name) is >= 0 and var index
            ? index
            : throw new InvalidOperationException($"{_action} cannot be repeated, because '{name}' does not exist.");
    }

    /// <summary>
    /// Selects lost actions at random, and returns them in their order. Each brings the lost actions that it needs:
    /// a user who repeats an order has to sign up again first.
    /// </summary>
    public string[] SelectRepeated(string[] lost, int count)
    {
        string[] shuffled = [.. lost];
        RandomFor("repeated").Shuffle(shuffled);
        HashSet<string> selected = [];
        foreach (var action in shuffled)
        {
            HashSet<string> extended = [.. selected];
            AddWithNeeds(action, extended);
            if (extended.Count <= count)
                selected = extended;
        }
        return [.. lost.Where(selected.Contains)];

        void AddWithNeeds(string action, HashSet<string> actions)
        {
            if (!actions.Add(action))
                return;
            foreach (var needed in Separators().Split(string.Join(' ', _choices[action])).Intersect(lost))
                AddWithNeeds(needed, actions);
        }
    }

    static string PickName(string[] names, Random random)
    {
        var first = random.Next(2) == 0 ? 0 : Math.Max(0, names.Length - Newest);
        return names[random.Next(first, names.Length)];
    }

    string? Choose(Func<Random, string?> choose)
    {
        var choices = _choices[_action];
        if (_position == choices.Count)
            choices.Add(choose(RandomFor($"{_action} {_position}")));
        return choices[_position++];
    }

    /// <summary>Without the hash, neighbouring seeds would give similar numbers.</summary>
    Random RandomFor(string purpose) =>
        new(BitConverter.ToInt32(SHA256.HashData(Encoding.UTF8.GetBytes($"{seed} {purpose}"))));

    [GeneratedRegex(@"\W+")]
    private static partial Regex Separators();
}
