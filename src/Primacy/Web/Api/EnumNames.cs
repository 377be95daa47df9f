using System.Diagnostics;
using System.Text.Json;
using Primacy.Analysis;
using Primacy.Muting;
using Primacy.Timelines;

namespace Primacy.Web.Api;

/// <summary>
/// API spelling of enumerations: NotVerified is "not-verified". A test lists all words, so that renaming a member in
/// the code cannot change the API by accident.
/// </summary>
internal static class EnumNames
{
    extension<T>(T value)
        where T : struct, Enum
    {
        public string Word => Words<T>.All[value];
    }

    extension(MuteKind kind)
    {
        public string Word => kind is MuteKind.OtherReplica ? "turn" : Words<MuteKind>.All[kind];
    }

    extension(TimelineEntryKind kind)
    {
        public string Word =>
            kind switch
            {
                TimelineEntryKind.Observation => "seen",
                TimelineEntryKind.Divergence => "harm",
                TimelineEntryKind.Phase => "phase",
                TimelineEntryKind.OperatorAction => "act",
                TimelineEntryKind.Notification => "told",
                _ => throw new UnreachableException(),
            };
    }

    extension(int version)
    {
        /// <summary>
        /// 180004 is 18.4. See https://www.postgresql.org/docs/current/libpq-status.html#LIBPQ-PQSERVERVERSION.
        /// </summary>
        public string AsPostgresVersion => $"{version / 10000}.{version % 10000}";
    }

    /// <summary>Returns the name of the primary to keep, if there is a recommendation, and the reason.</summary>
    public static (string? Keep, string? Reason) InWords(this PrimaryRecommendation? recommendation) =>
        recommendation switch
        {
            PrimaryRecommendation.Keep keep => (keep.Instance.Name, keep.Reason),
            PrimaryRecommendation.Undecidable undecidable => (null, undecidable.Reason),
            null => (null, null),
            _ => throw new UnreachableException(),
        };

    static class Words<T>
        where T : struct, Enum
    {
        public static readonly Dictionary<T, string> All = Enum.GetValues<T>()
            .ToDictionary(value => value, value => JsonNamingPolicy.KebabCaseLower.ConvertName(value.ToString()));
    }
}
