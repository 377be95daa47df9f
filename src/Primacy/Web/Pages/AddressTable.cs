using Primacy.Topology;

namespace Primacy.Web.Pages;

/// <summary>The addresses at which the application writes, and where each one leads.</summary>
internal sealed record AddressTable(IReadOnlyList<AddressRow> Rows)
{
    public static AddressTable Of(ClusterView view) => new([.. AddressStatus.OfAll(view).Select(RowOf)]);

    static AddressRow RowOf(AddressStatus status)
    {
        var (writes, tone) = status.State switch
        {
            AddressState.Works => ("✓ work", "agrees"),
            _ when status.IsBroken => ("✖ fail", "contradicts"),
            _ => ("? unknown", "unknown"),
        };
        return new(PageText.Name(status.Name), PageText.Sentence(status.Sentence), writes, tone);
    }
}

/// <param name="Tone">agrees, contradicts or unknown.</param>
internal sealed record AddressRow(string Address, string Finding, string Writes, string Tone);
